import { defineConfig } from 'vitest/config';
import type { TestSpecification } from 'vitest/node';
import { BaseSequencer } from 'vitest/node';
import { endToEnd, reporters } from './vitest.config.ts';

/** The hunt for planted bugs takes many times as long as any other file. */
class PlantedFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (moduleId.endsWith('/planted.long.ts') ? 0 : 1);
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

/** What `npm run test:long` runs. Two files at a time, since most of them keep one processor busy. */
export default defineConfig({
  test: {
    ...endToEnd,
    reporters,
    name: 'long',
    include: ['test/long/*.long.ts'],
    testTimeout: 3_600_000,
    maxWorkers: 2,
    sequence: { sequencer: PlantedFirst },
  },
});
