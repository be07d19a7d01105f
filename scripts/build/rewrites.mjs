// Changes to the bundler's output, so that it loads quickly in Node, and survives the bundlers of users. Lines stay where they are.
import { posix } from 'node:path';
import { builtFrom, partEntries } from './entries.mjs';
import { wsFile } from './extra-files.mjs';
import { packageOf } from './manifest.mjs';

/** How one built file imports another. */
export const pathFrom = (file, other) => posix.relative(posix.dirname(file), other).replace(/^(?!\.)/, './');

/** The built file that a relative import of another one names. */
export const importedBy = (file, path) => `./${posix.join(posix.dirname(file), path)}`;

/** Where a module uses its own place; messages may name it as well. */
const ownPlace = /(new URL\("[^"]+", |\b(?:fileURLToPath|createRequire|take|folderOf)\()import\.meta\.url([,)])/g;

/** Lets a built file find the programs that it starts: those that the bundler has marked, and the entries of parts that it resolves. */
export function withPlaces(code, file) {
  const resolved = (whole, id) => {
    const entry = partEntries.find((each) => each.id === id && each.isBuilt);
    if (entry === undefined) throw new Error(`${file} resolves ${id}, which is no built entry of a part.`);
    return `.resolve("${pathFrom(file, builtFrom(entry.source))}")`;
  };
  return (
    code
      .replace(/"place:([^"]+)"/g, (_, place) => `"${pathFrom(file, place)}"`)
      .replace(/\.resolve\("(@muster\/[^"]+)"\)/g, resolved)
      // A CommonJS bundle of a service has no import.meta.url. It may load this all the same, and has to do without other files.
      .replace(ownPlace, '$1import.meta.url ?? "file:///"$2')
  );
}

const copies = { ws: wsFile[0], msgpackr: './lib/msgpackr/index.js', 'msgpackr/pack': './lib/msgpackr/pack.js' };

/** Lets each import of a built file name the module that is the cheapest to load. */
export function rewriteImports(code, file) {
  const toCopy = (_, start, id) => `${start}"${pathFrom(file, copies[id])}"`;
  return withOptionalPeers(withBuiltins(code), file).replace(/( from |import\()"(ws|msgpackr(?:\/pack)?)"/g, toCopy);
}

/** An import reads all exports of a module of Node, and so loads what is behind its getters. */
function withBuiltins(code) {
  const members = (list) => `{ ${list.replaceAll(' as ', ': ')} }`;
  const named = (_, list, id) => `const ${members(list)} = process.getBuiltinModule("${id}");`;
  const whole = (_, name, list = '', id) =>
    `const ${name} = process.getBuiltinModule("${id}"), ${members(list)} = ${name};`;
  return code
    .replace(/^import \{ (.+) \} from "(node:.+)";$/gm, named)
    .replace(/^import ([\w$]+)(?:, \{ (.+) \})? from "(node:.+)";$/gm, whole);
}

const peers = Object.keys(packageOf().peerDependencies).join('|');

/** Bundlers report a module that they cannot find as an error, unless its import is in a `try`. */
function withOptionalPeers(code, file) {
  const caught = code.replace(
    new RegExp(`\\(\\) => (import\\("(?:${peers})"\\))`, 'g'),
    'async () => { try { return await $1; } catch (error) { throw error; } }',
  );
  const [other] = new RegExp(`(?<!await )import\\("(?:${peers})"\\)`).exec(caught) ?? [];
  if (other !== undefined) throw new Error(`${file} has ${other}, which should be () => ${other}.`);
  return caught;
}

/** A module that is imported late, and is a part of a larger chunk, gets a file that only forwards. This removes those from `files`. */
export function directLateImports(files, entries) {
  for (const [file, code] of files) {
    const [, list, path] = /^export \{ (.+) \} from "(.+)";\s*$/.exec(code) ?? [];
    if (list === undefined || entries.includes(file)) continue;
    const members = list.replaceAll(/([\w$]+)(?: as ([\w$]+))?/g, (_, from, name = from) => `${name}: file.${from}`);
    for (const [importer, text] of files) {
      const importOf = (other) => `import("${pathFrom(importer, other)}")`;
      const direct = `${importOf(importedBy(file, path))}.then((file) => ({ ${members} }))`;
      files.set(
        importer,
        text.replaceAll(importOf(file), () => direct),
      );
    }
    files.delete(file);
  }
}
