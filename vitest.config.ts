import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import type { TestSpecification } from 'vitest/node';
import { BaseSequencer } from 'vitest/node';

const source = ['@muster/source', 'module', 'node', 'default'];

/** What start real processes from dist, which is what ships: Node loads that as it is, and nothing transforms it again. */
export const endToEnd = {
  // Only for what hangs: tests wait for each step with a deadline of its own.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
};

const folder = (name: string) => ({ ...endToEnd, name, include: [`test/${name}/*.e2e.ts`] });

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
      // They wait more than they work, so three at a time.
      ...['behaviour', 'faults', 'packaging', 'browser'].map((name) => ({
        test: { ...folder(name), maxWorkers: 3, sequence: { groupOrder: 1 } },
      })),
      { test: { ...folder('timing'), fileParallelism: false, sequence: { groupOrder: 2 } } },
    ],
  },
});
