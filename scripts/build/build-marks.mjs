// Lets the built files check that Node is new enough, and that they are of the same build as those that were loaded before.
import { createHash } from 'node:crypto';
import { buildCheck, builtFrom, version } from './entries.mjs';
import { importedBy, pathFrom } from './rewrites.mjs';

const check = builtFrom(buildCheck);

/** Runs before any other code of the package, which would fail at its first module of Node. */
const needsNode = `try { process.getBuiltinModule("node:util"); } catch (cause) { throw new Error(${JSON.stringify(
  "Muster needs Node 20.19 or newer, and cannot run in an edge runtime or a browser. Import it only in code that runs on Node (in Next.js: runtime = 'nodejs').",
)}, { cause }); } `;

const importsOf = (file, code, pattern) => Array.from(code.matchAll(pattern), ([, path]) => importedBy(file, path));
const early = /^(?:import|export) (?:.* from )?"(\..+)";$/gm;
const late = /\bimport\("(\.[^"]+)"/g;

/** Marks the entries, the files that are imported late, and those that load the check anyway. Reapers and watchdogs load none of them. */
export function markBuild(files, entries) {
  const hash = createHash('sha256');
  for (const file of [...files.keys()].toSorted((a, b) => (a < b ? -1 : 1))) hash.update(files.get(file));
  const build = `${version}+${hash.digest('hex').slice(0, 12)}`;
  const first = new Set([check]);
  // Grows during the loop.
  for (const file of first)
    for (const other of importsOf(file, files.get(file), early)) if (files.has(other)) first.add(other);
  const loadedLate = new Set([...entries, ...[...files].flatMap(([file, code]) => importsOf(file, code, late))]);
  for (const [file, code] of files) {
    const mark = `import { ofBuild as __ofBuild } from "${pathFrom(file, check)}"; __ofBuild("${build}"); `;
    const checks = loadedLate.has(file) || importsOf(file, code, early).some((other) => first.has(other));
    // Lines stay where they are.
    if (first.has(file)) files.set(file, needsNode + code);
    else if (checks) files.set(file, code.replace(/^(#!.*\n)?/, `$1${mark}`));
  }
}
