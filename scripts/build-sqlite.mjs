// Compiles better-sqlite3 for the tests, and links it into the workspace. It needs make, g++ and Python. As a dependency of the workspace,
// it would be compiled by every install from a Git URL.
import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';

const place = '../test/extras/node_modules/better-sqlite3';
const cwd = join(import.meta.dirname, place);
const link = join(import.meta.dirname, '../node_modules/better-sqlite3');
const prefix = join(process.execPath, '../..');
const gyp = join(prefix, 'lib/node_modules/npm/node_modules/node-gyp/bin/node-gyp.js');

execFileSync(process.execPath, [join(import.meta.dirname, 'run.mjs'), 'extras'], { stdio: 'inherit' });
if (!existsSync(join(cwd, 'build/Release/better_sqlite3.node')))
  execFileSync(process.execPath, [gyp, 'rebuild', '--release', '--jobs=2', `--nodedir=${prefix}`], {
    cwd,
    // Optimizing would take minutes.
    env: { ...process.env, CFLAGS: '-O0', CXXFLAGS: '-O0' },
  });
rmSync(link, { recursive: true, force: true });
symlinkSync(place, link);
