// Compiles better-sqlite3 for the tests, since installations run no scripts. It needs make, g++ and Python, and downloads nothing.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const cwd = join(import.meta.dirname, '../node_modules/better-sqlite3');
const prefix = join(process.execPath, '../..');
const gyp = join(prefix, 'lib/node_modules/npm/node_modules/node-gyp/bin/node-gyp.js');

if (!existsSync(join(cwd, 'build/Release/better_sqlite3.node')))
  execFileSync(process.execPath, [gyp, 'rebuild', '--release', '--jobs=2', `--nodedir=${prefix}`], {
    cwd,
    // Optimizing would take minutes.
    env: { ...process.env, CFLAGS: '-O0', CXXFLAGS: '-O0' },
  });
