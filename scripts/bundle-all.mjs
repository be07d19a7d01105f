// Runs the builds of the named packages and of those that they depend on; without a name, of all. It needs only the bundler, and nx would
// take about as long to start and to restore its cache.
//
//   node scripts/bundle-all.mjs [PACKAGE …]
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const root = fileURLToPath(new URL('..', import.meta.url));
const packages = new Map(
  ['packages', 'apps']
    .flatMap((parent) => readdirSync(join(root, parent)).map((name) => join(root, parent, name)))
    .filter((folder) => existsSync(join(folder, 'package.json')))
    .map((folder) => {
      const { name, scripts, dependencies = {} } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
      return [name, { folder, steps: scripts?.build?.split(' && ') ?? [], needs: Object.keys(dependencies) }];
    }),
);

const builds = new Map();

function buildOnce(name) {
  if (!builds.has(name)) builds.set(name, build(name));
  return builds.get(name);
}

async function build(name) {
  if (!packages.has(name))
    throw new Error(`There is no package "${name}"; there are ${[...packages.keys()].join(', ')}.`);
  const { folder, steps, needs } = packages.get(name);
  await Promise.all(needs.filter((other) => packages.has(other)).map(buildOnce));
  // Each step is `node SCRIPT …`.
  for (const step of steps) await promisify(execFile)(process.execPath, step.split(' ').slice(1), { cwd: folder });
}

const names = process.argv.length > 2 ? process.argv.slice(2) : [...packages.keys()];
try {
  await Promise.all(names.map(buildOnce));
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
