import { defineConfig } from 'vitest/config';
import { endToEnd } from './vitest.config.ts';

/** What `npm run test:long` runs: tests that take minutes each, one at a time. */
export default defineConfig({
  test: {
    ...endToEnd,
    include: ['test/long/*.long.ts', 'test/*/{demo,docs}.e2e.ts'],
    env: { TEST_LONG: '1' },
    testTimeout: 3_600_000,
    fileParallelism: false,
  },
});
