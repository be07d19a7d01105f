import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rounds } from '@muster/rexi/testing';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

const jobs = fileURLToPath(new URL('../fixtures/jobs/short.mjs', import.meta.url));
const deeds = ['throws', 'crashes', 'sleeps', 'blocks', 'forks', 'leaves', 'swells', 'sets', 'asks'];

/** Runs jobs that compute for `ms` on a new node, with a deed in each `round`. With one call at a time, nothing is sent ahead. */
async function life(callers: number, ms: number, round: number): Promise<{ outcomes: string[]; begun: number[] }> {
  const count = 10 * round * rounds(1);
  const deedOf = (n: number): string | undefined =>
    n % round === round - 1 ? deeds[Math.floor(n / round) % deeds.length] : undefined;
  const isCancelled = (n: number): boolean => n % 100 === 50;
  const id = `with-${callers}-${ms}`;
  const node = await lab.node(id, { jobs, args: ['--executors', '3'] });
  const cluster = await lab.cluster([node.address]);
  const file = join(lab.dir, `begun-${id}`);
  writeFileSync(file, '');
  const begun = (): number[] => readFileSync(file, 'utf8').trim().split('\n').map(Number);
  const outcomes: string[] = [];
  let next = 0;
  const caller = async (): Promise<void> => {
    for (let n = next++; n < count; n = next++) {
      const [deed, stop] = [deedOf(n), new AbortController()];
      const args = { n, deed, file, ms, padding: 'x'.repeat(n % 97 === 0 ? 30_000 : n % 500) };
      const outcome = cluster
        .call('work', args, {
          signal: stop.signal,
          retry: { executor_lost: 0 },
        })
        .then((reply) => reply as { n: number; isAlone: boolean; value?: string })
        .then(
          (reply) => `${reply.n === n && reply.isAlone ? 'right' : 'wrong'} ${reply.value?.length ?? 0}`,
          (error: { code: string }) => error.code,
        );
      if (deed === 'blocks') await until('the job has begun', () => begun().includes(n));
      if (deed === 'blocks' || isCancelled(n)) setImmediate(() => stop.abort());
      outcomes[n] = await outcome;
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  await expect.poll(() => cluster.request(id, 'stats')).toMatchObject({ jobs: 0 });
  return { outcomes: outcomes.filter((_, n) => !isCancelled(n)), begun: begun() };
}

it.each([
  ['Short', 0, 200],
  ['Steady', 2, 60],
])(
  '%s jobs that come together end as they do one by one, over a long life with crashes, leftovers and cancels',
  { tags: 'long' },
  async (_, ms, round) => {
    const [plain, fast] = [await life(1, ms, round), await life(48, ms, round)];
    expect(new Set(plain.outcomes)).toEqual(
      new Set(['right 0', 'right 5', 'right 3000000', 'job_failed', 'executor_lost', 'cancelled']),
    );
    expect(fast.outcomes).toEqual(plain.outcomes);
    expect(new Set(fast.begun).size).toBe(fast.begun.length);
  },
);

it("A logger's write to standard output or a file leaves nothing for which the next job would wait", async () => {
  const cluster = await lab.cluster([(await lab.node('logger', { jobs })).address]);
  expect(await cluster.call('logs')).toEqual({ isPending: false, written: 7 });
  expect(await cluster.call('logs', join(lab.dir, 'lines'))).toEqual({ isPending: false, written: 7 });
});
