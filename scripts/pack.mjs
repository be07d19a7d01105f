// What `npm install` takes, in dist/: the package, and small ones with the names that were released.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { assemble, copyPackage, staleFields } from './assemble.mjs';
import { npm } from './tools.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const stale = staleFields();
if (stale.length > 0) {
  console.error(`The workspace's package.json differs from the packages in ${stale.join(', ')}. Run npm run fix.`);
  process.exit(1);
}
const [to, compatible] = [`${root}dist`, `${root}node_modules/.cache/compatible`];
for (const old of [to, compatible]) rmSync(old, { recursive: true, force: true });
mkdirSync(to);
assemble(compatible);
const names = readdirSync(compatible).map((name) => `${compatible}/${name}`);
const main = copyPackage(`${compatible}/muster`);
// It would inherit a dry run from the npm that was called, and nx would cache the empty folder.
execFileSync(...npm('pack', '--ignore-scripts', '--dry-run=false', '--pack-destination', to, main, ...names), {
  stdio: 'pipe',
});
