import { fork } from 'node:child_process';
import { once } from 'node:events';
import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { Cluster } from 'muster';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { within } from '../harness/wait.ts';

const fixture = (name: string): URL => new URL(`../fixtures/${name}.mjs`, import.meta.url);

async function twoCopies() {
  const url = await newDatabase(await lazyServer());
  const owner = fork(fixture('queue-owner'), [url], { execArgv: [] });
  onTestFinished(() => void owner.kill('SIGKILL'));
  const [agent] = await within('the owner has started', 60_000, once(owner, 'message'));
  const other = await Cluster.local({ jobs: fixture('jobs/copies'), nodes: 1, logs: { kind: 'postgres', url } });
  onTestFinished(() => other.close());
  const mails = other.queue('mails');
  await expect.poll(async () => (await mails.stats()).nodes).toHaveLength(2);
  async function timeOfJob(): Promise<number> {
    const began = performance.now();
    await (await mails.add('echo', 1)).result();
    return performance.now() - began;
  }
  return { owner, agent, timeOfJob };
}

describe.skipIf(lacksPostgres())('Another copy of a service continues the queue', () => {
  it('within 2 s when its owner closes', async () => {
    const { owner, timeOfJob } = await twoCopies();
    const times: number[] = [];
    owner.send('close');
    while (owner.connected) times.push(await timeOfJob());
    const longest = Math.max(...times, await timeOfJob());
    console.log(`The slowest job took ${Math.round(longest)} ms.`);
    expect(longest).toBeLessThan(2_000);
  });

  it('within one lease when its owner is killed', async () => {
    const { owner, agent, timeOfJob } = await twoCopies();
    process.kill(agent, 'SIGKILL');
    owner.kill('SIGKILL');
    const ms = await timeOfJob();
    console.log(`The next job took ${Math.round(ms)} ms.`);
    expect(ms).toBeLessThan(20_000);
  });
});
