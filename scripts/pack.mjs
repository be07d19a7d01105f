// Makes the tarball that `npm install` takes, in dist/.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { copyPackage, staleFields } from './build/manifest.mjs';
import { npm } from './tools.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const stale = staleFields();
if (stale.length > 0) {
  console.error(`The workspace's package.json differs from the parts in ${stale.join(', ')}. Run npm run fix.`);
  process.exit(1);
}
const to = `${root}dist`;
const staged = `${root}node_modules/.cache/muster-package`;
for (const old of [to, staged]) rmSync(old, { recursive: true, force: true });
mkdirSync(to);
copyPackage(staged);
// It would inherit a dry run from the npm that was called, and nx would cache the empty folder.
execFileSync(...npm('pack', '--ignore-scripts', '--dry-run=false', '--pack-destination', to, staged), {
  stdio: 'pipe',
});
