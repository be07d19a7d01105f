// The files of lib/ that the bundler does not make, each as its path and its text.
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { builtFrom, published, root } from './entries.mjs';
import { handingOver } from './manifest.mjs';

const textOf = (path) => readFileSync(join(root, path), 'utf8');

/** Node searches an imported CommonJS file for the names that it exports, which takes three times as long as loading ws. */
export const wsFile = [
  './lib/shared/ws.cjs',
  ['WebSocket', 'WebSocketServer'].map((name) => `exports.${name} = require("ws").${name};\n`).join(''),
];

/** Takes the place of msgpackr's main module, which is imported only for its addon. If that is missing, the import fails, and may. */
const loadsAddon = `import { setExtractor } from './unpack.js';
const { createRequire } = process.getBuiltinModule('node:module');
const load = createRequire(import.meta.url ?? 'file:///');
const folder = load('node:path').dirname(load.resolve('./addon/package.json'));
if (process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED?.toLowerCase() !== 'true')
  setExtractor(load('node-gyp-build-optional-packages')(folder).extractStrings);
`;

/** msgpackr is a part of the package: manifest.mjs says why. */
export function msgpackrFiles() {
  const original = (file) => textOf(`node_modules/msgpackr/${file}`);
  return Object.entries({
    'unpack.js': original('unpack.js'),
    // Its own entry for `msgpackr/pack` has both classes too.
    'pack.js': `${original('pack.js')}\nexport { Unpackr };\n`,
    'index.js': loadsAddon,
    'addon/package.json': '{ "name": "msgpackr-extract" }\n',
    LICENSE: original('LICENSE'),
  }).map(([file, text]) => [`./lib/msgpackr/${file}`, text]);
}

/** The entries for Jest. Bundlers follow the plain `require`. */
export function* commonJsEntries() {
  const sandbox = './lib/sandbox.cjs';
  yield [sandbox, textOf('packages/muster/src/sandbox.cjs')];
  for (const file of Object.values(published).map(builtFrom)) {
    const name = posix.basename(file);
    yield [
      handingOver(file),
      `const { isSandbox, load } = require('${posix.relative(posix.dirname(file), sandbox)}');\n` +
        `module.exports = isSandbox ? load(__dirname + '/${name}') : require('./${name}');\n`,
    ];
  }
}
