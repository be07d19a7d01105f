import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { defineConfig } from 'vitest/config';
import type { ProjectConfig, TestSpecification } from 'vitest/node';
import { BaseSequencer } from 'vitest/node';
import { plainExports } from './test/harness/plain-exports.ts';
import { Progress } from './test/harness/progress.ts';
import { Report } from './test/harness/report.ts';
import { root } from './test/harness/root.ts';

const source = ['@muster/source', 'module', 'node', 'default'];

export const reporters = [new Progress(), new Report()];
const setupFiles = ['processor-time', 'empty-tables', 'assertions', 'patience'].map(
  (name) => `test/harness/${name}.ts`,
);
/** By default `expect.poll` gives up after a second, for which a busy machine may stand still. */
const expect = { poll: { timeout: 20_000 } };

const built = new RegExp(`^${join(root, 'lib/').replaceAll(/\W/g, '\\$&')}`);

/** Tests that start real processes from lib/, which is what ships. Node loads that as it is, and nothing transforms it again. */
export const endToEnd = {
  setupFiles: [...setupFiles, 'test/harness/equal-bytes.ts', 'test/harness/no-test-runner.ts'],
  // Only for what hangs: tests wait for each step with a deadline of its own, and a busy machine makes two minutes of ten seconds.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect,
  server: { deps: { external: [built] } },
  tags: [{ name: 'long', description: 'too costly for each change', skip: true }],
};

const unitFiles = (ending: string): string[] => [`{libs,packages,features,tools,apps}/*/{src,test}/**/*${ending}`];

/** Unit tests that need a server, a process or real time, or that compute for more than about a second. */
const fullUnitFiles = unitFiles('.full.test.ts');

/** Unit tests read the packages' sources, so they need no build. */
export const unitTests = (options: ProjectConfig) => ({
  plugins: [plainExports],
  resolve: { conditions: source },
  ssr: { resolve: { conditions: source } },
  test: {
    setupFiles: [...setupFiles, 'test/harness/unit-setup.ts'],
    // Only for what hangs: some compute for seconds, and a busy machine makes a minute of that.
    testTimeout: 90_000,
    hookTimeout: 90_000,
    expect,
    // Nothing that a test leaves in a module changes another test, so that files share what they load: half of the time.
    isolate: false,
    // Room for short-lived objects from the start: fewer collections. No processor is free to help with them, and pauses do no harm.
    execArgv: [
      '--min-semi-space-size=64',
      '--max-semi-space-size=64',
      '--single-threaded-gc',
      '--no-incremental-marking',
      // Tests provoke hundreds of them. They are still emitted.
      '--no-warnings',
    ],
    ...options,
  },
});

/** Each file would load Muster anew, so they share their processes. A file fails if it leaves something for the next one. */
const sharingProcesses = { isolate: false, setupFiles: [...endToEnd.setupFiles, 'test/harness/same-process.ts'] };

/** Tests with real processes look into /proc, so other systems run only the unit tests. */
export const isLinux = process.platform === 'linux';

const filesIn = (...folders: readonly string[]): string[] =>
  isLinux ? folders.map((name) => `test/${name}/*.e2e.ts`) : [];

/** Folders whose files run side by side. Those with long files come first, so that no processor is idle at the end. */
const sideBySide = ['models', 'browser', 'packaging', 'faults', 'behaviour'];

/** Files named `large-*` come before all others. Node collects its whole heap for every 64 MB of buffers, and that heap is still small then. */
const rank = ({ moduleId }: TestSpecification): number =>
  basename(moduleId).startsWith('large-') ? -2 : sideBySide.indexOf(basename(dirname(moduleId)));

class ByFolder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

/** All of a small machine: by default one processor stays idle. */
const processors = Math.max(2, availableParallelism() - 1);

/**
 * These files wait more than they work, so there are more of them than processors. Concurrent tests of one file start a node each, and
 * more of those at once would starve the other files.
 */
const crowded = { ...endToEnd, maxWorkers: processors + 1, maxConcurrency: processors, sequence: { groupOrder: 2 } };

const short = { maxWorkers: processors, sequence: { groupOrder: 0 } };

/** `npm test` runs the first two projects, and `npm run test:full` the others. */
export default defineConfig({
  test: {
    reporters,
    sequence: { sequencer: ByFolder },
    projects: [
      unitTests({ ...short, name: 'unit', include: unitFiles('.test.ts'), exclude: fullUnitFiles }),
      { test: { ...endToEnd, ...sharingProcesses, ...short, name: 'smoke', include: filesIn('smoke') } },
      // More than processors: those with servers wait most of the time.
      unitTests({ name: 'unit-full', include: fullUnitFiles, maxWorkers: processors + 2, sequence: { groupOrder: 1 } }),
      // One project for these folders: each project starts its own processes.
      {
        test: {
          ...crowded,
          ...sharingProcesses,
          name: 'e2e',
          include: filesIn('models', 'packaging', 'faults', 'behaviour'),
        },
      },
      { test: { ...crowded, name: 'browser', include: filesIn('browser') } },
    ],
  },
});
