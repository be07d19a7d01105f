// Builds the last release ahead of the tests that need it, with the tests' own code.
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { runnerImport } from 'vite';

const { module } = await runnerImport(fileURLToPath(new URL('../test/harness/released-build.ts', import.meta.url)));
// nx runs this only if something has changed, and what is there would be kept.
rmSync(module.cache, { recursive: true, force: true });
if (!module.lacksRelease(module.lastRelease)) await module.releasedBuild();
