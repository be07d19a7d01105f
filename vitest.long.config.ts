import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { parts, root } from './test/harness/root.ts';
import { endToEnd as shortEndToEnd, isLinux, reporters, unitTests } from './vitest.config.ts';

const endToEnd = { ...shortEndToEnd, tags: [{ name: 'long' }] };

/** The files below a folder that the other tiers run only in part: with few rounds, or without their long tests. */
function runInPart(folder: string): string[] {
  const files = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  const tests = files.filter((file) => /\.(test|e2e)\.ts$/.test(file)).map((file) => join(folder, file));
  return tests.filter((file) => /\brounds\(|tags: 'long'/.test(readFileSync(join(root, file), 'utf8')));
}

const sources = parts
  .flatMap((part) => [`${part}/src`, `${part}/test`])
  .filter((folder) => existsSync(join(root, folder)));
const systems = ['test/long/systems.long.ts'];
const sweeps = ['test/long/sweeps.long.ts'];
const timing = ['test/timing/*.e2e.ts'];
/** They import sources, as unit tests do. */
const onSources = ['test/long/batch.long.ts'];
const env = { TEST_ROUNDS: String(5 * Number(process.env['TEST_ROUNDS'] ?? 1)) };
const again = { env, testTimeout: 3_600_000 };

/** What `npm run test:long` runs. Two files at a time, since most of them keep one processor busy. */
export default defineConfig({
  test: {
    reporters,
    maxWorkers: 2,
    projects: [
      // Last and alone: on a busy machine Wine stalls a node for longer than its reaper waits.
      { test: { ...endToEnd, name: 'systems', include: systems, testTimeout: 900_000, sequence: { groupOrder: 2 } } },
      // Alone too: they overload the machine on purpose, and the drains of other tests would miss their deadlines.
      { test: { ...endToEnd, name: 'sweeps', include: sweeps, sequence: { groupOrder: 1 } } },
      // One file at a time: they hold the published bounds on time against a real clock, which only a quiet machine can do.
      { test: { ...endToEnd, name: 'timing', include: timing, maxWorkers: 1, sequence: { groupOrder: 3 } } },
      {
        test: {
          ...endToEnd,
          name: 'long',
          include: ['test/long/*.long.ts'],
          exclude: [...systems, ...sweeps, ...onSources],
          testTimeout: 3_600_000,
        },
      },
      ...['smoke', 'behaviour', 'faults', 'models', 'packaging', 'browser'].map((name) => ({
        test: { ...endToEnd, ...again, name, include: runInPart(`test/${name}`) },
      })),
      unitTests({ name: 'sources', include: onSources, testTimeout: 3_600_000 }),
      unitTests({ ...again, name: 'unit', include: sources.flatMap(runInPart) }),
    ].slice(0, isLinux ? undefined : 1),
  },
});
