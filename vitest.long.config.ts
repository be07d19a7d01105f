import { defineConfig } from 'vitest/config';
import { endToEnd, reporters } from './vitest.config.ts';

/** What `npm run test:long` runs. Two files at a time, since most of them keep one processor busy. */
export default defineConfig({
  test: {
    ...endToEnd,
    reporters,
    name: 'long',
    include: ['test/long/*.long.ts'],
    testTimeout: 3_600_000,
    maxWorkers: 2,
  },
});
