import { isAlive } from '@muster/testkit/chaos';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import type { Cluster } from 'muster';
import { ValueCodec } from '@muster/rexi';
import { startNode } from 'muster/internal';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const codec = new ValueCodec();
const jobs = fileURLToPath(new URL('../fixtures/jobs/actors.mjs', import.meta.url));
const snapshots = join(lab.dir, 'snapshots');
let addresses: string[];
let cluster: Cluster;

interface Who {
  readonly key: string;
  readonly node: string;
  readonly pid: number;
  readonly count: number;
}

beforeAll(async () => {
  // The default is too short for an executor that heeds a signal on a busy machine.
  const options = { jobs, args: ['--snapshots', snapshots], set: { killGrace: 3_000 } };
  // Those that tests drain start now, since a node that joins later gets no actors at first.
  const [nodes] = await Promise.all([
    lab.nodes(['a', 'b'], options),
    lab.nodes(['d', 'f'], { ...options, set: {} }),
    lab.node('h', { ...options, set: { drain: 12_000 } }),
  ]);
  addresses = nodes.map(({ address }) => address);
  cluster = await lab.cluster(addresses);
});
afterAll(() => lab.close());

const who = async (key: string): Promise<Who> => (await cluster.actor('counter', key).call('who')) as Who;

/** Keys of counters that live, each on a node of its own. */
async function apart(name: string): Promise<[string, string]> {
  const homes = new Map<string, string>();
  for (let n = 0; homes.size < 2; n += 1) homes.set((await who(`${name}-${n}`)).node, `${name}-${n}`);
  return [...homes.values()] as [string, string];
}

/** Connects to a node that the test will drain, and to `b`, with which it shares its snapshots. */
async function besideB(id: string): Promise<{ node: Worker; pair: Cluster }> {
  const node = lab.workers.find((worker) => worker.id === id) as Worker;
  return { node, pair: await lab.cluster([node.address, addresses[1] ?? '']) };
}

describe('an actor', () => {
  it('keeps its state between messages, handles one at a time, and streams rows', async () => {
    const one = cluster.actor('counter', 'one');
    const sums = await Promise.all(Array.from({ length: 20 }, () => one.call('add', 1)));
    expect(sums).toEqual(Array.from({ length: 20 }, (_, i) => i + 1));
    expect(await one.stream('countdown', 3).toArray()).toEqual([3, 2, 1].map((n) => ({ n, count: 20 })));
    expect(await cluster.call('plain')).toBe('a job beside actors');
  });

  it('lives in one place, an executor of its own, and keys are spread over the nodes', async () => {
    const keys = ['one', 'two', 'three', 'four'];
    const first = await Promise.all(keys.map(who));
    expect(await Promise.all(keys.map(who))).toEqual(first);
    expect(new Set(first.map(({ pid }) => pid)).size).toBe(keys.length);
    expect(new Set(first.map(({ node }) => node))).toEqual(new Set(['a', 'b']));
  });

  it.each([
    ['throws', 'job_failed', 'out of cheese'],
    ['exits', 'executor_lost', 'it exited with code 3'],
    ['uncaught', 'job_failed', 'nobody caught this'],
  ])(
    'that crashes (%s) fails that message with the cause, begins anew, and keeps those that wait',
    async (how, code, says) => {
      const actor = cluster.actor('counter', how);
      await actor.call('add', 5);
      const before = await who(how);
      const [crashed, after] = await Promise.all([failureOf(actor.call(how)), actor.call('add', 1)]);
      expect(crashed).toMatchObject({ code, message: expect.stringContaining(says) as string });
      expect(after).toBe(1);
      const { pid } = await who(how);
      expect(pid).not.toBe(before.pid);
      await until('its process has gone', () => !isAlive(before.pid));
    },
  );

  it('that blocks dies with its message when that is out of time, and begins anew', async () => {
    const actor = cluster.actor('hasty', 'blocks');
    const stop = new AbortController();
    const { pid } = (await actor.call('who')) as Who;
    const file = join(lab.dir, 'blocks');
    const spinning = failureOf(actor.call('blocks', file, { signal: stop.signal }));
    await until('it blocks', () => existsSync(file));
    stop.abort();
    expect(await spinning).toMatchObject({ code: 'cancelled' });
    expect(((await actor.call('who')) as Who).pid).not.toBe(pid);
    expect(isAlive(pid)).toBe(false);
  });

  it('goes on after a message that heeds its signal', async () => {
    const actor = cluster.actor('counter', 'heeds');
    await actor.call('add', 7);
    expect(await failureOf(actor.call('hangs', undefined, { timeout: 50 }))).toMatchObject({ code: 'deadline' });
    expect(await who('heeds')).toMatchObject({ count: 7 });
  });

  it('outlives the coordinator that has started it, whose messages die with it', async () => {
    const other = await lab.cluster(addresses);
    const actor = other.actor('counter', 'outlives');
    await actor.call('add', 3);
    const hanging = failureOf(actor.call('hangs'));
    await other.close();
    expect(await hanging).toMatchObject({ code: 'closed' });
    expect(await who('outlives')).toMatchObject({ count: 3 });
  });

  it('is terminated when its node drains, and its timers run between its messages', async () => {
    const node = await lab.node('c', { jobs });
    const alone = await lab.cluster([node.address]);
    const actor = alone.actor('diary', 'mine');
    const file = (await actor.call('write', 'hello')) as string;
    await until('the timer has run', async () => (await actor.call('lines')) === 1);
    node.signal('SIGTERM');
    await until('the node has ended', () => node.ending !== undefined);
    expect(readFileSync(file, 'utf8').trim().split('\n').toSorted()).toEqual(['hello', 'over: closing', 'timer']);
  });

  it('is terminated when a program closes its node, which is no crash', async () => {
    const lines: string[] = [];
    const node = await startNode({
      id: 'closed',
      listen: 'ws://127.0.0.1:0',
      secret: Buffer.from(lab.secret),
      jobs,
      dataDir: join(lab.dir, 'data-closed'),
      constants: { kill: 10_000 }, // How long a node that closes waits for its actors.
      log: { level: 'info', has: () => true, write: (_level, line) => void lines.push(line) },
    });
    const alone = await lab.cluster([node.address]);
    const file = (await alone.actor('diary', 'yours').call('write', 'hello')) as string;
    await node.close();
    expect(readFileSync(file, 'utf8')).toContain('over: closing');
    expect(lines.join('\n')).not.toContain('crashed');
  });

  it('goes on from its snapshot after a crash, and at another node when its own drains, which who watches it hears', async () => {
    const { node, pair } = await besideB('d');
    const files = (): string[] => (existsSync(snapshots) ? readdirSync(snapshots) : []);
    const ofOthers = new Set(files());
    const add = async (key: string, by: number): Promise<unknown> => pair.actor('kept', key).call('add', by);
    expect(await add('k', 5)).toEqual({ node: 'd', count: 5 });
    // What was kept first may be older, and one that is being written is none yet.
    const kept = (): unknown[] =>
      files()
        .filter((file) => file.endsWith('.snapshot') && !ofOthers.has(file))
        .map((file) => codec.unpack(readFileSync(join(snapshots, file))));
    await until('it is kept', () => isDeepStrictEqual(kept(), [{ count: 5 }]));
    const crashed = pair.actor('kept', 'k').monitor();
    await failureOf(pair.actor('kept', 'k').call('exits'));
    expect(await crashed.down).toMatchObject({ reason: 'crashed', cause: expect.stringContaining('code 3') as string });
    expect(await add('k', 1)).toEqual({ node: 'd', count: 6 });
    const drained = pair.actor('kept', 'k').monitor();
    node.signal('SIGTERM');
    expect(['closing', 'moved']).toContain((await drained.down).reason);
    await until('the coordinator knows', () => pair.nodes().find(({ id }) => id === 'd')?.state !== 'up');
    expect(await add('k', 1)).toEqual({ node: 'b', count: 7 });
  });

  it('keeps all that it has acknowledged when its node drains while others of its process still start', async () => {
    const { node, pair } = await besideB('f');
    const add = (key: string): Promise<unknown> => pair.actor('tally', key).call('add');
    const keys = Array.from({ length: 16 }, (_, n) => `tally ${n}`);
    const before = (await Promise.all(keys.map(add))) as { readonly node: string }[];
    expect(new Set(before.map((one) => one.node))).toEqual(new Set(['f', 'b']));
    // They begin at both nodes, and go on to the other one when theirs drains.
    const slow = Promise.all(keys.map((key) => add(`slow ${key}`)));
    await until('they start', () => existsSync(join(lab.dir, 'data-f', 'starting')));
    node.signal('SIGTERM');
    await until('the node has ended', () => node.ending !== undefined);
    expect(await Promise.all(keys.map(add))).toEqual(keys.map(() => ({ node: 'b', count: 2 })));
    expect(await slow).toEqual(keys.map(() => expect.objectContaining({ count: 1 }) as unknown));
  });

  it('takes its last snapshot when its node drains, although a stream of it never ends', async () => {
    const { node, pair } = await besideB('h');
    const here = (await lab.cluster([node.address])).actor('watched', 'w');
    await here.call('add');
    const rows = here.stream('watch')[Symbol.asyncIterator]();
    await rows.next();
    const end = failureOf(rows.next());
    node.signal('SIGTERM');
    await node.ended;
    expect(await pair.actor('watched', 'w').call('add')).toBe(2);
    expect(await end).toMatchObject({ code: 'maintenance' });
  });

  it('that is linked to one of another node ends with it, and one that traps exits hears of that', async () => {
    const [here, there] = await apart('linked');
    await cluster.actor('counter', there).call('add', 5);
    const link = cluster.actor('counter', here).link(cluster.actor('counter', there));
    const widow = cluster.actor('widow', 'w');
    const trap = widow.link(cluster.actor('counter', here));
    const down = cluster.actor('counter', there).monitor();
    await failureOf(cluster.actor('counter', here).call('exits'));
    const end = { kind: 'counter', key: here, reason: 'crashed', cause: expect.stringContaining('code 3') as string };
    expect([await link.down, await trap.down]).toEqual([end, end]);
    expect(await down.down).toEqual({
      reason: 'crashed',
      cause: expect.stringContaining(`the linked actor counter/${here} crashed`) as string,
    });
    expect(await who(there)).toMatchObject({ count: 0 });
    await until('it hears of it', async () => isDeepStrictEqual(await widow.call('heard'), [await trap.down]));
  });

  it('ends with the other one when the process is lost that has linked them', async () => {
    const [here, there] = await apart('orphaned');
    const coordinator = lab.coordinator();
    await coordinator.connect({ ...lab.options(addresses) });
    const monitors = [here, there].map((key) => cluster.actor('counter', key).monitor());
    await coordinator.tell('link', ['counter', here], ['counter', there]);
    const isLinked = async (node: string): Promise<boolean> =>
      ((await coordinator.tell('request', node, 'jobs')) as unknown[]).length === 1;
    await until('both nodes know of it', async () => (await isLinked('a')) && isLinked('b'));
    coordinator.signal('SIGKILL');
    expect(await Promise.all(monitors.map(({ down }) => down))).toEqual([{ reason: 'linked' }, { reason: 'linked' }]);
  });

  it('that misbehaves when it begins fails its message, with the cause', async () => {
    const said = async (kind: string, how: string): Promise<unknown> =>
      failureOf(cluster.actor(kind, `begins ${how}`).call('pid'));
    const unavailable = (text: string): unknown =>
      expect.objectContaining({ code: 'unavailable', message: expect.stringContaining(text) as string });
    expect(await Promise.all([said('misbehaving', 'throws'), said('misbehaving', 'exits')])).toEqual([
      unavailable('bang'),
      unavailable('it exited with code 4'),
    ]);
    expect(await Promise.all([said('impatient', 'hangs'), said('impatient', 'blocks')])).toEqual([
      unavailable('start-timeout'),
      unavailable('start-timeout'),
    ]);
    expect(await cluster.call('plain')).toBe('a job beside actors');
  });

  it.each(['hangs', 'blocks'])('that %s in what it does by itself has crashed when its time is over', async (how) => {
    const actor = cluster.actor('busy', how);
    const pid = await actor.call('pid');
    const { down } = actor.monitor();
    await actor.call('begins');
    const { reason, cause } = await down;
    expect([reason, cause]).toEqual(['crashed', 'its own work took more than 4000 ms']);
    expect(await actor.call('pid')).not.toBe(pid);
  });

  it.each(['throws', 'exits', 'hangs', 'blocks'])('that %s when it ends is gone, and begins anew', async (how) => {
    const actor = cluster.actor('misbehaving', `ends ${how}`);
    const pid = (await actor.call('pid')) as number;
    await until('its process has gone', () => !isAlive(pid));
    expect(await actor.call('pid')).not.toBe(pid);
  });

  it('refuses what has no room in its mailbox, and handles concurrent messages beside the others', async () => {
    const actor = cluster.actor('small', 'full');
    const waiting = [actor.call('wait')];
    await until('it waits', () => actor.call('peek'));
    waiting.push(actor.call('wait'), actor.call('wait'));
    expect(await failureOf(actor.call('wait'))).toMatchObject({ code: 'overloaded', detail: 'mailbox' });
    for (const one of waiting) {
      await until('it waits', () => actor.call('peek'));
      await actor.call('free');
      await one;
    }
  });
});
