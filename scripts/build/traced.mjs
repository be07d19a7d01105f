// Nitro, Next.js and others ship only the files that a tracer finds by reading the code. No tracer follows Muster to the programs that it
// starts, or an addon to its compiled file. So the package has a module that names them. It never runs.
//
// It names paths, not modules: each tracer copies a file that `join(__dirname, …)` names, also from a package that is bundled, and no
// bundler takes it in. A path that does not exist is ignored.
import { posix } from 'node:path';

/** Where a module names a program by its place. */
const program = /new URL\("([^"]+\.js)", import\.meta\.url\b/g;
const mentioned = /["'](\.\.?\/[\w./-]+\.c?js)["']/g;

const systems = ['darwin-arm64', 'darwin-x64', 'linux-arm', 'linux-arm64', 'linux-x64', 'win32-arm64', 'win32-x64'];
const addons = ['@msgpackr-extract/msgpackr-extract', '@lmdb/lmdb', '@duckdb/node-bindings'];

/** What other processes import from the installed package, also if the service has its own copies in its bundle. */
const packages = [
  'ws',
  'croner',
  'acorn',
  '@sveltejs/acorn-typescript',
  'p-queue',
  'p-timeout',
  'eventemitter3',
  'node-gyp-build-optional-packages',
  'detect-libc',
  'lmdb/package.json',
  '@duckdb/node-api',
  '@duckdb/node-bindings',
  ...addons.flatMap((addon) => systems.map((system) => `${addon}-${system}`)),
];

/** From lib/: beside the package, and where pnpm links the dependencies of dependencies. */
const installed = ['../..', '../../../../node_modules'];

/** The files that `roots` import or start, and theirs. `code` has the texts, by path. */
function reachedFrom(roots, code) {
  const found = new Set(roots);
  // Grows during the loop.
  for (const file of found)
    for (const pattern of [program, mentioned])
      for (const [, path] of code.get(file).matchAll(pattern)) {
        const other = `./${posix.join(posix.dirname(file), path)}`;
        if (code.has(other)) found.add(other);
      }
  return found;
}

/** Adds that module to `code`, with the files that `roots` need, and lets each module that starts a program lead to it. */
export function addTracedFiles(code, roots) {
  const files = reachedFrom(roots, code);
  const paths = [
    '../package.json',
    'msgpackr',
    ...Array.from(files, (file) => posix.relative('./lib', file)),
    ...installed.flatMap((folder) => packages.map((name) => `${folder}/${name}`)),
  ];
  for (const file of files) {
    if (code.get(file).search(program) < 0) continue;
    const path = posix.relative(posix.dirname(file), './lib/traced.cjs');
    code.set(file, `${code.get(file)}if (globalThis.__musterNever) import("${path}");\n`);
  }
  const lines = [
    "const path = require('path');",
    ...paths.map((path) => `path.join(__dirname, '${path}');`),
    "try { require.resolve('pino'); } catch {}",
  ];
  code.set('./lib/traced.cjs', `${lines.join('\n')}\n`);
}
