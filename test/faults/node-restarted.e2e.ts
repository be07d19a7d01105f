import { childrenOf, isAlive, isStopped } from '@muster/testkit/chaos';
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { callBadJobs } from '../harness/evidence.ts';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { scratchOf } from '../harness/leftovers.ts';
import { failureOf, throughout, until, within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

describe('A node that is restarted at its address', () => {
  it('is another one: what ran is down, and the next request runs', async () => {
    const node = await lab.node('a');
    const { address } = node;
    const cluster = await lab.cluster([address]);
    const { incarnation } = cluster;
    const ends = await callBadJobs(cluster, 'a', lab.beat(), 'hold');
    node.signal('SIGKILL');
    await node.ended;
    const again = await lab.node('a', { args: ['--listen', address] });
    expect(again.address).toBe(address);
    expect((await Promise.all(ends)).map(({ code }) => code)).toEqual(['down', 'down', 'down', 'down']);
    const sum = await until('it serves', () =>
      cluster.call('add', { a: 1, b: 2 }, { node: 'a' }).catch(() => undefined),
    );
    expect(sum).toBe(3);
    expect(cluster.incarnation).toBe(incarnation);
    expect(again.startedFor(incarnation)).toEqual([]);
    await cluster.close();
  });
});

// How their jobs end is in test/faults/node-killed.e2e.ts.
describe('A node whose agent and reaper are killed', () => {
  it('while its executors are stopped, leaves them to the next node on its directory, and to no other', async () => {
    const node = await lab.node('a3');
    const cluster = await lab.cluster([node.address]);
    void (await callBadJobs(cluster, 'a3', lab.beat(), 'hold'));
    const reaper = await until('it has a reaper', () => node.reaper);
    // Without what their jobs have started, which comes and goes until all of it is stopped.
    const children = childrenOf(node.pid).filter(({ command }) => command.includes('executor/main.js'));
    const stopped = children.map(({ pid }) => pid);
    expect(stopped.length).toBeGreaterThan(3);
    for (const pid of stopped) process.kill(pid, 'SIGSTOP');
    await until('their watchdogs are stopped as well', () => stopped.every(isStopped));
    process.kill(reaper, 'SIGKILL');
    node.signal('SIGKILL');
    await node.ended;
    // One of the same name, elsewhere.
    const other = await lab.node('a3', { args: ['--spares', '1'], dataDir: join(lab.dir, 'elsewhere') });
    await throughout('they are there', 200, () => stopped.every(isAlive));
    const others = childrenOf(other.pid).map(({ pid }) => pid);
    const again = await lab.node('a3');
    expect(stopped.filter(isAlive)).toEqual([]);
    expect(others.length).toBeGreaterThan(0);
    expect(others.every(isAlive)).toBe(true);
    expect(scratchOf(again)).toHaveLength(1);
    await cluster.close();
  });

  it('together with its executors, leaves what their jobs have started to the next node on its directory', async () => {
    const node = await lab.node('a4', { jobs: jobsFile('misbehaving.mjs') });
    const cluster = await lab.cluster([node.address]);
    // One child stays in the group of its executor, and one has its own.
    const left: number[] = [];
    const onProgress = (value: unknown): void => void left.push(value as number);
    for (const job of ['grandchild', 'daemon']) void failureOf(cluster.call(job, undefined, { onProgress }));
    await until('both have started a process', () => left.length === 2);
    const own = [node.pid, ...childrenOf(node.pid).map(({ pid }) => pid)];
    for (const pid of own) process.kill(pid, 'SIGSTOP');
    await until('none of them can act', () => own.every(isStopped));
    for (const pid of own) process.kill(pid, 'SIGKILL');
    await until('they are dead', () => !own.some(isAlive));
    expect(left.filter(isAlive)).toEqual(left);
    const again = await lab.node('a4');
    expect(left.filter(isAlive)).toEqual([]);
    expect(scratchOf(again)).toHaveLength(1);
    await cluster.close();
  });
});

describe('The data directory of a node that runs', () => {
  it('is refused to a second one with a sentence, and free again when it was killed', async () => {
    const first = await lab.node('b1');
    const second = lab.launch('b2', { dataDir: first.dataDir });
    const { code } = await within('the second one has ended', 60_000, second.ended);
    expect(second.errors.trim().split('\n')).toEqual([
      expect.stringMatching(`The data directory .* is used by the running node with PID ${first.pid}`),
    ]);
    expect([code, scratchOf(first).length]).toEqual([2, 1]);
    process.kill(first.reaper ?? Number.NaN, 'SIGKILL');
    first.signal('SIGKILL');
    await first.ended;
    await lab.node('b2', { dataDir: first.dataDir });
  });
});

describe('The pipe by which an executor learns that its agent is gone', () => {
  it('is held by the agent alone, at its end', async () => {
    const node = await lab.node('c1', { args: ['--spares', '2'] });
    // While one is being started, some are still in both.
    await until('two executors and a reaper are there, each with sockets that nobody else has', () => {
      const children = childrenOf(node.pid).map(({ pid }) => pid);
      const sockets = [node.pid, ...children].flatMap((pid) => [...new Set(socketsOf(pid))]);
      return children.length > 2 && new Set(sockets).size === sockets.length;
    });
  });
});

function socketsOf(pid: number): string[] {
  const dir = `/proc/${pid}/fd`;
  return readdirSync(dir).flatMap((fd) => {
    try {
      const target = readlinkSync(join(dir, fd));
      return target.startsWith('socket:') && Number(fd) > 2 ? [target] : [];
    } catch {
      return [];
    }
  });
}
