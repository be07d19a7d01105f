// Builds the released commits ahead of the tests that need them, with the tests' own code.
import { fileURLToPath } from 'node:url';
import { runnerImport } from 'vite';

const { module } = await runnerImport(fileURLToPath(new URL('../test/harness/released-build.ts', import.meta.url)));
for (const commit of module.released) if (!module.lacksRelease(commit)) await module.releasedBuild(commit);
