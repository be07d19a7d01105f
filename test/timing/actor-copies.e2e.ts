import { fork } from 'node:child_process';
import { once } from 'node:events';
import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { Cluster } from 'muster';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { within } from '../harness/wait.ts';

const fixture = (name: string): URL => new URL(`../fixtures/${name}.mjs`, import.meta.url);
const keys = Array.from({ length: 24 }, (_, n) => `k${n}`);

async function twoCopies() {
  const database = await newDatabase(await lazyServer());
  const host = fork(fixture('actor-host'), [database], { execArgv: [], env: { ...process.env, COPY: 'host' } });
  onTestFinished(() => void host.kill('SIGKILL'));
  await within('the host has started', 60_000, once(host, 'message'));
  const other = await Cluster.start(fixture('jobs/actor-copies'), { database });
  onTestFinished(() => other.close());
  const callAll = (handler: string, options = {}): Promise<unknown[]> =>
    Promise.all(keys.map((key) => other.actor('account', key).call(handler, undefined, options)));
  await expect.poll(async () => new Set(await callAll('where')).size, { timeout: 60_000 }).toBe(2);
  let count = 0;
  async function timeOfCalls(options = {}): Promise<number> {
    const began = performance.now();
    expect(new Set(await callAll('add', options))).toEqual(new Set([(count += 1)]));
    return performance.now() - began;
  }
  await timeOfCalls();
  return { host, timeOfCalls };
}

describe.skipIf(lacksPostgres())('Another copy of a service continues the actors', () => {
  it('within 2 s when their copy closes, and no call fails', async () => {
    const { host, timeOfCalls } = await twoCopies();
    const times: number[] = [];
    host.send('close');
    while (host.connected) times.push(await timeOfCalls());
    const longest = Math.max(...times, await timeOfCalls());
    console.log(`The slowest call took ${Math.round(longest)} ms.`);
    expect(longest).toBeLessThan(2_000);
  });

  it('within one lease when their copy is killed on the same machine', async () => {
    const { host, timeOfCalls } = await twoCopies();
    host.kill('SIGKILL');
    const ms = await timeOfCalls({ idempotencyKey: 'after the kill' });
    console.log(`The next calls took ${Math.round(ms)} ms.`);
    expect(ms).toBeLessThan(5_000);
  });
});
