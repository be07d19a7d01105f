import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import type { TestSpecification } from 'vitest/node';
import { BaseSequencer } from 'vitest/node';

const source = ['@muster/source', 'module', 'node', 'default'];

/** Builds, and takes the packages from who runs beside it: those alone do not need them that read the sources. */
const building = [pathOf('start')];

/**
 * End-to-end tests that measure nothing, or seconds beside which a busy machine is nothing: whatever runs beside them, they see
 * the same.
 */
const unmeasured = [
  'actors',
  'call-options',
  'command',
  'dashboard',
  'dashboard-looks',
  'dashboard-memory',
  'coordinator-stopped',
  'data-dir',
  'demo',
  'deployed',
  'descriptors',
  'dev',
  'dial-service',
  'differ',
  'docs',
  'durable-partition',
  'engine',
  'examples',
  'executor',
  'executor-reaper',
  'hostile',
  'hover',
  'http',
  'tree-killer',
  'imprint',
  'inline',
  'install',
  'lanes',
  'lazy',
  'local',
  'logs',
  'members',
  'monitoring',
  'nested',
  'object-server',
  'operate',
  'owners',
  'polling',
  'released-data',
  'reload',
  'replaced-build',
  'reused-memory',
  'stores',
  'streams',
  'tls',
  'upgrade',
  'waiting',
].map(pathOf);

/** They take a minute or more each, and run with `npm run test:long`. */
export const long = [
  'batch',
  'chaos-command',
  'durable',
  'git-url',
  'kubernetes',
  'models',
  'resets',
  'simulation',
].map(pathOf);

/** They have tests of which `npm test` runs only some. `npm run test:long` runs all: see `harness/long.ts`. */
export const inParts = ['demo', 'docs'].map(pathOf);

function pathOf(name: string): string {
  return `test/e2e/${name}.e2e.ts`;
}

/** What start real processes from dist, which is what ships: Node loads that as it is, and nothing transforms it again. */
export const endToEnd = {
  // Only for what hangs: tests wait for each step with a deadline of its own.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
};

/** Waits for 40 s, beside which everything else can run. */
const longest = /coordinator-stopped/;

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => Number(longest.test(b.moduleId)) - Number(longest.test(a.moduleId)));
  }
}

/** All of a small machine: by default one processor stays idle. */
const processors = Math.max(2, availableParallelism() - 1);

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        // Unit tests read the packages' sources, so they need no build.
        resolve: { conditions: source },
        ssr: { resolve: { conditions: source } },
        test: {
          name: 'unit',
          include: ['packages/*/src/**/*.test.ts', 'apps/*/src/**/*.test.ts'],
          testTimeout: 20_000,
          hookTimeout: 20_000,
          // Nothing that a test leaves in a module changes another test, so that files share what they load: half of the time.
          isolate: false,
          maxWorkers: processors,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Beside the unit tests.
        test: {
          ...endToEnd,
          name: 'e2e-building',
          include: building,
          maxWorkers: processors,
          sequence: { groupOrder: 0 },
        },
      },
      {
        // They wait more than they work, so three at a time.
        test: { ...endToEnd, name: 'e2e-together', include: unmeasured, maxWorkers: 3, sequence: { groupOrder: 1 } },
      },
      {
        // One at a time, and alone: bounds are measured, and the simulation takes all processors.
        test: {
          ...endToEnd,
          name: 'e2e',
          include: ['test/e2e/**/*.e2e.ts'],
          exclude: [...building, ...unmeasured, ...long],
          fileParallelism: false,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});
