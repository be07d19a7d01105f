import type { Cluster } from 'muster';
import type { RedisClientType } from '@redis/client';
import { createClient } from '@redis/client';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { TestServer } from '@muster/rigs/servers';
import { lacks, startRedis } from '@muster/rigs/servers';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
/** Of one executor, which is used again and again; and with others, which actors keep. */
let cluster: Cluster;
let roomy: Cluster;

beforeAll(async () => {
  const jobs = jobsFile('isolation.mjs');
  const start = async (id: string, executors: string, constants = {}): Promise<Cluster> => {
    const args = ['--inline', '--spares', '1', '--executors', executors];
    return lab.cluster([(await lab.node(id, { args, jobs })).address], { constants });
  };
  // A job that heeds its signal must not be killed because the machine is busy.
  [cluster, roomy] = await Promise.all([start('a', '1'), start('b', '4', { killGrace: 20_000 })]);
});
afterAll(() => lab.close());

interface Said {
  readonly name?: string;
  readonly way?: string;
}

const kinds: Readonly<Record<string, (said: Said) => Promise<unknown>>> = {
  function: (said) => cluster.call('call', said),
  generator: async (said) => (await cluster.stream('rows', said).toArray())[0],
  'function in a shared executor': (said) => cluster.call('shared', said),
  'inline job': (said) => cluster.call('inline', said),
  'message of an actor': (said) => roomy.actor('desk', 'one').call('work', said),
};

describe('A job finds no store of AsyncLocalStorage that an earlier one has entered', () => {
  it.each(Object.keys(kinds))('as a %s', async (kind) => {
    const ask = kinds[kind] as (said: Said) => Promise<unknown>;
    const found: unknown[] = [];
    for (const way of ['atOnce', 'afterAWait', 'inATimer', 'behindAPromise'])
      found.push(await ask({ name: `customer of ${kind}`, way }), await ask({}));
    expect(new Set(found)).toEqual(new Set(['nobody']));
  });

  it('nor does the state of an actor, nor the schema of its arguments', async () => {
    await roomy.call('shared', { name: 'somebody' });
    expect(await roomy.actor('desk', 'two').call('made')).toBe('nobody');
    for (let time = 0; time < 2; time += 1) expect(await cluster.call('checked', {})).toEqual([['nobody'], 'nobody']);
  });
});

describe('A job keeps its own store', () => {
  it('from row to row, beside others and however often it waits for its reader', async () => {
    const names = ['one', 'two', 'three'];
    const streams = names.map(async (name) => {
      const rows = await roomy.stream<{ seen: string }>('named', { name, count: 2_000 }).toArray();
      return [...new Set(rows.map(({ seen }) => seen))];
    });
    expect(await Promise.all(streams)).toEqual(names.map((name) => [name]));
  });

  it('in what it loads to stay, and in what listens to its signal', async () => {
    expect(await cluster.call('loads', { name: 'loader' })).toBe('loader');
    const stop = new AbortController();
    const options = { signal: stop.signal, onProgress: () => stop.abort() };
    await expect(roomy.call('listens', { name: 'listener' }, options)).rejects.toMatchObject({ code: 'cancelled' });
    await until('it has heard that', async () => ((await roomy.call('hasHeard')) as string[])[0] === 'listener');
  });
});

describe('Work that a job has left behind, and that fails during the next one, does not hurt that', () => {
  it('whatever has done the work', async () => {
    const before = await cluster.call('leaves');
    expect(await cluster.call('next')).toBe(before);
  });

  it('as a stream after a stream', async () => {
    const before = await cluster.stream('leavesBehindRows').toArray();
    expect(await cluster.stream('nextRows').toArray()).toEqual(before);
  });
});

describe('Lines that a job has left behind, and that are printed during the next one, are not given to that', () => {
  it.each([
    ['function', 'leavesLines', 'printsFew'],
    ['stream', 'leavesLinesBehindRows', 'rowsBesideLines'],
    ['job in a shared executor', 'leavesLinesShared', 'printsFewShared'],
  ])('as a %s', async (kind, leaving, next) => {
    const told: Record<string, string[]> = { [leaving]: [], [next]: [] };
    /** The last that it says: the process in which it has run. */
    const run = async (job: string): Promise<unknown> => {
      const options = { onLog: (line: unknown) => told[job]?.push((line as { message: string }).message) };
      return kind === 'stream'
        ? (await cluster.stream(job, {}, options).toArray()).at(-1)
        : cluster.call(job, {}, options);
    };
    const before = await run(leaving);
    // It may print ten lines, and would end in `limit`.
    expect(await run(next)).toBe(before);
    expect(told).toEqual({ [leaving]: [], [next]: ['a line of its own'] });
  });
});

it('Jobs that fail behind their own backs are each told of their own error, however many share an executor', async () => {
  const ways = (await cluster.call('waysToFail')) as string[];
  const failing = ways.map((way) => cluster.call('failing', { way }).catch(({ cause }: Error) => String(cause)));
  expect(await Promise.all(failing)).toEqual(ways.map((way) => `Error: by ${way}`));
});

it('What a cancelled job has opened stays open, since other jobs of its executor may use it', async () => {
  const follow = async (last: number): Promise<string> => {
    for await (const n of cluster.stream<number>('follows')) if (n === last) return 'left';
    return 'ended';
  };
  const first = follow(1);
  const others = [4, 5, 6].map((last) => follow(last));
  expect(await Promise.all([first, ...others])).toEqual(['left', 'left', 'left', 'left']);
});

describe('An executor is used again', () => {
  let connections = 0;
  const database = createServer((socket) => {
    connections += 1;
    socket.on('error', () => undefined).on('data', () => socket.write('!'));
  }).listen(0, '127.0.0.1');
  const port = async (): Promise<number> => {
    if (!database.listening) await once(database, 'listening');
    connections = 0;
    return (database.address() as AddressInfo).port;
  };
  afterAll(() => void database.close());

  it.each([
    ['that its first job has opened', 'queries'],
    ['that was loaded to stay', 'queriesLocal'],
  ])('with the pool of connections %s', async (_what, job) => {
    const at = await port();
    const processes = new Set<unknown>();
    for (let time = 0; time < 20; time += 1) processes.add(await cluster.call(job, at));
    expect({ processes: processes.size, connections }).toEqual({ processes: 1, connections: 1 });
  });

  it(
    'and a bug that is planted in executors, by which connections count as leftovers, is noticed here',
    { tags: 'long' },
    async () => {
      const node = await lab.node('c', { args: ['--executors', '1'], jobs: jobsFile('isolation-planted.mjs') });
      const planted = await lab.cluster([node.address]);
      const at = await port();
      const processes = new Set<unknown>();
      for (let time = 0; time < 3; time += 1) processes.add(await planted.call('queries', at));
      expect({ processes: processes.size, connections }).toEqual({ processes: 3, connections: 3 });
    },
  );

  it('but not with an interval that a job has left beside its pool', async () => {
    const at = await port();
    const before = await cluster.call('leavesInterval', at);
    expect(await cluster.call('queries', at)).not.toBe(before);
  });
});

describe.skipIf(lacks('redis-server'))('Twenty jobs that use one client of Redis', () => {
  let server: TestServer;
  let client: RedisClientType;
  beforeAll(async () => {
    server = await startRedis();
    client = await createClient({ url: server.url }).connect();
  });
  afterAll(async () => {
    client.destroy();
    await server.stop();
  });
  const connected = async (): Promise<number> =>
    Number(/total_connections_received:(\d+)/.exec(await client.info('stats'))?.[1]);

  it.each([
    ['that the first job has opened, one after another', 'counts', 1],
    ['that was loaded to stay, at once', 'countsLocal', 4],
  ])('%s, have a process for each busy executor, and a connection for each process', async (_what, job, executors) => {
    await client.del('jobs');
    const before = await connected();
    const on = executors === 1 ? cluster : roomy;
    const processes = new Set<unknown>();
    const rounds = Array.from({ length: executors }, async () => {
      for (let time = 0; time < 20 / executors; time += 1) processes.add(await on.call(job, server.url));
    });
    await Promise.all(rounds);
    expect(await client.get('jobs')).toBe('20');
    expect(processes.size).toBeLessThanOrEqual(executors);
    expect((await connected()) - before).toBe(processes.size);
  });
});
