import type { Cluster } from 'muster';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server, Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import type { Writable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { hasEnded, OneExecutorNodes } from '../harness/one-executor.ts';
import { throughout, until } from '../harness/wait.ts';

function pour(into: Writable): void {
  const timer = setInterval(() => into.write('x'.repeat(100)), 50);
  into.on('error', () => undefined).on('close', () => clearInterval(timer));
}

const servers = {
  http: createHttpServer(({ url }, response) => (url === '/endless' ? pour(response) : url === '/' && response.end())),
  http2: createHttp2Server((_, response) => pour(response)),
  echo: createServer((socket) => socket.on('error', () => undefined).on('data', () => socket.write('!'))),
  slow: createServer((socket) =>
    socket.on('error', () => undefined).on('data', () => setTimeout(() => socket.write('!'), 10)),
  ),
  // It answers GET, and has nothing for BLPOP.
  redis: createServer((socket) =>
    socket.on('error', () => undefined).on('data', (data) => data.includes('get') && socket.write('$-1\r\n')),
  ),
};
const lab = new Lab();
const nodes = new OneExecutorNodes(lab);
let ports: Record<string, number>;

beforeAll(async () => {
  const listen = async ([name, server]: [string, Server]): Promise<[string, number]> => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return [name, (server.address() as AddressInfo).port];
  };
  ports = Object.fromEntries(await Promise.all(Object.entries(servers).map(listen)));
});
afterAll(async () => {
  await lab.close();
  for (const server of Object.values(servers)) server.close();
});

let roomy: Promise<Cluster> | undefined;

/** An actor with a process of its own needs no node of its own. */
async function exclusiveActor(kind: string, key = 'one') {
  roomy ??= lab
    .node('roomy', { args: ['--spares', '0', '--executors', '8'], jobs: jobsFile('leftovers.mjs') })
    .then(({ address }) => lab.cluster([address], { constants: { connect: 30_000 } }));
  return (await roomy).actor(kind, key);
}

/** Reads a stream until `leave` is called, which resolves with what went wrong. */
async function follow(cluster: Cluster) {
  const rows = cluster.stream<number>('feed');
  const { value: pid } = await rows.next();
  let isLeaving = false;
  const read = async (): Promise<void> => {
    for await (const _ of rows) if (isLeaving) return;
  };
  const failure = read().catch(String);
  return { pid, leave: () => ((isLeaving = true), failure) };
}

/** For looks that run a job, where it does not matter how many come. */
const notYet = (): Promise<false> => pause(100, false);

const inUse = [
  'a download',
  'a download with node:http',
  'a request without an answer',
  'requests between unreferenced timers',
  'a download over a plain socket',
  'answers to what a connection brings',
  'a command without an answer',
  'queries between timers',
  'queries over a connection of ctx.local',
  'a daemon beside a program of ctx.local',
];
const standing = [
  'an interval',
  'an interval of timers/promises',
  'a chain of timers',
  'a late timer',
  'a server',
  'a thread',
  'a program',
  'a daemon',
  'a daemon with more variables',
  'an interval that is referenced later',
];

describe.concurrent('Work that goes on after its job', () => {
  it('ends with the process of an exclusive job', async (test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of [...inUse, 'a stream of HTTP/2']) {
      const pid = await cluster.call('leaves', { way, ports });
      await until(`the process with ${way} has ended`, () => hasEnded(pid));
    }
  });

  it.for([
    ['a loop of scheduler.wait beside a connection', 'a variable beside a load', 'a directory beside a load'],
    ['a timer that refreshes itself beside a connection', 'fs.watch beside a load', 'fs.watchFile beside a load'],
  ])('is not taken for a part of a pool or of a loaded value (%s, %s, %s)', async (all, test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of all) {
      const pid = await cluster.call('leaves', { way, ports });
      await until(`the process with ${way} has ended`, () => hasEnded(pid));
    }
  });

  it.for(['a loop of zlib', 'queries in the queue of a kept client', 'a blocking command behind one that is answered'])(
    'ends although Node does not list it (%s)',
    async (way, test) => {
      const { cluster } = await nodes.borrow(test);
      const pid = await cluster.call('leaves', { way, ports });
      await until('the process has ended', () => hasEnded(pid));
    },
  );

  it.for(['a timer that blocks', 'a sleep that blocks'])(
    'ends if it never lets its process go on (%s)',
    async (way, test) => {
      const { cluster } = await nodes.borrow(test);
      const pid = await cluster.call('leaves', { way, ports });
      await until('the process has ended', () => hasEnded(pid));
      expect(await cluster.call('pid')).not.toBe(pid);
    },
  );

  it('is not blamed for a later job that blocks', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const pid = await cluster.call('leaves', { way: 'a timer that works briefly', ports });
    await throughout('the process lives', 200, () => !hasEnded(pid));
    expect(await cluster.call('blocks', 4_000)).toBe(pid);
  });

  it('ends after a failure, although other jobs keep coming to that process', { tags: 'long' }, async (test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of [
      'a loop of crypto',
      'queries in the queue of a kept client',
      'a blocking command that a loading client sends',
      'a blocking command that a kept client will repeat',
      'a stream on a kept session of HTTP/2',
      'a UDP server',
      'a connection that its closed server has accepted',
      'a download that an accepted connection has started',
      'a load that was dropped before it ended',
    ]) {
      const { cause } = (await cluster.call('fails', { way, ports }).catch((error: unknown) => error)) as {
        cause: { pid: number };
      };
      expect(cause.pid).toBeGreaterThan(0);
      await until(`the process with ${way} is replaced`, async () => (await cluster.call('pid')) !== cause.pid);
    }
  });

  it('ends if it is an unreferenced server that gets messages', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const udp = createSocket('udp4');
    test.onTestFinished(() => void udp.close());
    for (const kind of ['tcp', 'udp']) {
      const { pid, port } = (await cluster.call('listensUnreferenced', kind)) as { pid: number; port: number };
      await until(`the process with the ${kind} server has ended`, () => {
        if (hasEnded(pid)) return true;
        if (kind === 'udp') udp.send('ping', port, '127.0.0.1');
        else
          connect(port, '127.0.0.1')
            .on('error', () => undefined)
            .resume();
        return false;
      });
    }
  });

  it.for(['TCP', 'HTTP'])(
    'ends if an unreferenced connection to its server brings messages of %s',
    async (kind, test) => {
      const { cluster } = await nodes.borrow(test);
      let peer: Socket | undefined;
      test.onTestFinished(() => void peer?.destroy());
      const onProgress = (port: unknown): void => {
        peer = connect(port as number, '127.0.0.1').on('error', () => undefined);
      };
      const pid = await cluster.call('acceptsUnreferenced', kind, { onProgress });
      await until('the process has ended', () => (peer?.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'), hasEnded(pid)));
    },
  );

  it('ends although other jobs keep coming to that process', async (test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of [
      'queries between timers',
      'a download over a plain socket',
      'answers to what a connection brings',
    ]) {
      const pid = await cluster.call('leaves', { way, ports });
      await until(`the process with ${way} is replaced`, async () => (await cluster.call('pid')) !== pid);
    }
  });

  it('ends with a shared process that has no other job', async (test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of ['an interval', 'a late timer', 'a daemon', 'a stream of HTTP/2']) {
      const pid = await cluster.call('leavesShared', { way, ports });
      await until(`the process with ${way} has ended`, () => hasEnded(pid));
    }
  });

  it('ends if a stream has started it after many rows', async (test) => {
    const { cluster } = await nodes.borrow(test);
    for (const way of ['a download', 'queries between timers', 'queries over a connection of ctx.local']) {
      const pid = (await cluster.stream('leavesAfterRows', { way, ports }).toArray()).at(-1);
      await until(`the process with ${way} has ended`, () => hasEnded(pid));
    }
  });

  it('does not move an actor whose snapshot fails', async (test) => {
    const { cluster } = await nodes.useUp(test);
    const actors = ['stays', 'moves', 'crashes'].map((key) => cluster.actor('counter', key));
    const add = (at: number) => actors[at]!.call('add') as Promise<{ count: number; pid: number }>;
    const [{ pid }] = await Promise.all([add(0), add(1)]);
    await actors[0]!.call('breakSnapshot');
    await actors[2]!.call('startInterval');
    await expect(actors[2]!.call('crash')).rejects.toMatchObject({ code: 'job_failed' });
    await until('the other actor has moved', async () => (await add(1)).pid !== pid);
    expect(await add(0)).toEqual({ count: 2, pid });
  });

  it('does not move an actor whose snapshot has begun to fail while a stream kept it there', async (test) => {
    const { cluster } = await nodes.useUp(test);
    const [stays, moves, crashes] = ['stays', 'moves', 'crashes'].map((key) => cluster.actor('counter', key));
    const watching = stays!.stream('watch');
    const { value: pid } = await watching.next();
    await Promise.all([moves!.call('add'), crashes!.call('startInterval')]);
    await expect(crashes!.call('crash')).rejects.toMatchObject({ code: 'job_failed' });
    await until('the other actor has moved', async () => ((await moves!.call('add')) as { pid: number }).pid !== pid);
    await Promise.all([stays!.call('add'), stays!.call('breakSnapshot')]);
    await watching.return();
    await throughout(
      'it keeps its state',
      500,
      async () => ((await stays!.call('add')) as { pid: number }).pid === pid,
    );
    expect(hasEnded(pid)).toBe(false);
  });

  it('is not kept alive by an actor that starts next', async (test) => {
    const { cluster } = await nodes.useUp(test);
    const pid = await cluster.call('leaves', { way: 'queries between timers', ports });
    expect(await cluster.actor('counter', 'next').call('add')).not.toMatchObject({ pid });
    await until('the process has ended', () => hasEnded(pid));
  });

  it.for<[string, string[]]>([
    ['a connection', inUse],
    ['anything else', standing],
  ])(
    'with %s makes a shared process take no new job, and end with its last one',
    { tags: 'long' },
    async ([, ways], test) => {
      const { cluster, node } = await nodes.fresh(test);
      for (const way of ways) {
        const neighbour = await follow(cluster);
        expect(await cluster.call('leavesShared', { way, ports })).toBe(neighbour.pid);
        await until(`jobs avoid ${way}`, async () => (await cluster.call('pidShared')) !== neighbour.pid || notYet());
        expect([way, hasEnded(neighbour.pid), await neighbour.leave()]).toEqual([way, false, undefined]);
        await until(`the process with ${way} has ended`, () => hasEnded(neighbour.pid));
      }
      expect(node.errors).toContain('leavesShared');
    },
  );

  it('moves the other actors of a shared process, with their state, when the actor that started it has ended', async (test) => {
    const { cluster } = await nodes.useUp(test);
    const [one, other] = [cluster.actor('counter', 'one'), cluster.actor('counter', 'other')];
    const add = () => one.call('add') as Promise<{ count: number; pid: number }>;
    const { pid } = await add();
    await other.call('startInterval');
    await expect(other.call('crash')).rejects.toMatchObject({ code: 'job_failed' });
    const counts = [1];
    const addUntilMoved = async (): Promise<void> => {
      while (!hasEnded(pid) && counts.length < 100_000) counts.push((await add()).count);
    };
    await Promise.all([addUntilMoved(), addUntilMoved(), addUntilMoved()]);
    expect(hasEnded(pid)).toBe(true);
    expect(counts.toSorted((a, b) => a - b)).toEqual(counts.map((_, at) => at + 1));
    expect((await add()).count).toBe(counts.length + 1);
  });
});

describe.concurrent('A process is used again', () => {
  const habits = [
    'query a pool that they share',
    'wait in the queue of a kept client',
    'take the replies of Redis with onread',
    'fetch over connections that stay open',
    'abort a download',
    'send a report after their end',
    'write to a connection that answers nothing',
    'wait for a program',
    'load a library that sets a variable',
    'load a library that keeps a program',
    'load a library that runs a program now and then',
    'load a library that sets a variable late, and read another one meanwhile',
    'load a library that watches files',
    'load a library whose thread keeps a program',
    'load a library that starts a daemon',
  ];

  it.for(['behaves', 'behavesShared'])('by jobs that keep only what they may keep (%s)', async (job, test) => {
    const { cluster, node } = await nodes.borrow(test);
    const processes = new Set<unknown>();
    // Longer than any grace.
    const end = performance.now() + 3_000;
    const repeat = async (habit: string): Promise<void> => {
      // Together, the callers still bring hundreds of jobs a second.
      do processes.add((await Promise.all([cluster.call(job, { habit, ports }), pause(50)]))[0]);
      while (performance.now() < end);
    };
    await Promise.all([...habits, ...Array.from({ length: 4 }, () => habits[0] as string)].map(repeat));
    expect(node.errors).not.toContain('An executor is replaced');
    expect(processes.size).toBe(1);
  });

  it('but not with a variable that a job has set before it loaded a library', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const pid = await cluster.call('setsBeforeLoading');
    expect(await cluster.call('pid')).not.toBe(pid);
  });

  it('after a value of ctx.local was replaced or dropped, unless its program goes on', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const use = (args: object) => cluster.call('usesVersion', args) as Promise<{ executor: number; program: number }>;
    const first = await use({ version: 1 });
    expect(await use({ version: 1 })).toEqual(first);
    const second = await use({ version: 2 });
    expect([second.executor, hasEnded(first.program), hasEnded(second.program)]).toEqual([first.executor, true, false]);
    await cluster.call('dropsVersion');
    expect(hasEnded(second.program)).toBe(true);
    const third = await use({ version: 2, closes: false });
    expect(third.executor).toBe(first.executor);
    await use({ version: 3 });
    await until('the process has ended', () => hasEnded(third.executor));
  });
});

describe.concurrent('A timer of an actor', () => {
  it('ends before the last snapshot is taken', async () => {
    const actor = await exclusiveActor('bank');
    const look = () => actor.call('look') as Promise<{ sum: number; pid: number }>;
    const { pid } = await look();
    await until('the idle actor has ended', () => hasEnded(pid));
    expect((await look()).sum).toBe(100);
  });

  it.for(['waitForEnd', 'waitInBackground'])(
    'does not cost the last snapshot if the end aborts work (%s)',
    async (how) => {
      const actor = await exclusiveActor('patient', how);
      const { pid } = (await actor.call('add')) as { pid: number };
      await actor.call(how);
      await until('the idle actor has ended', () => hasEnded(pid));
      expect(await actor.call('add')).toMatchObject({ count: 2 });
    },
  );

  it('keeps its actor in a process that others leave', async (test) => {
    const { cluster } = await nodes.useUp(test);
    const [actor, moves, crashes] = ['waits', 'moves', 'crashes'].map((key) => cluster.actor('counter', key));
    const { pid } = (await actor!.call('add')) as { pid: number };
    await Promise.all([crashes!.call('startInterval'), actor!.call('addLater', 2_000), moves!.call('add')]);
    await expect(crashes!.call('crash')).rejects.toMatchObject({ code: 'job_failed' });
    await until('the other actor has moved', async () => ((await moves!.call('add')) as { pid: number }).pid !== pid);
    await until('the timer has run', async () => ((await actor!.call('add')) as { count: number }).count > 1e6);
    expect(await actor!.call('add')).toMatchObject({ pid });
  });

  it('keeps messages waiting even if it cancels itself', async () => {
    const actor = await exclusiveActor('debouncing');
    await actor.call('debounce');
    expect(await actor.call('isFlushing')).toBe(false);
  });

  it('waits until the log was replayed', async () => {
    const actor = await exclusiveActor('early');
    expect(await until('it has recorded', () => actor.call('starts'))).toBe(1);
  });
});

it('Work that the end of an actor aborts costs its neighbours nothing, even if nobody catches its error', async (test) => {
  const { cluster, node } = await nodes.useUp(test);
  const [stays, ends] = ['stays', 'ends'].map((key) => cluster.actor('careless', key));
  const watching = stays!.stream('watch');
  const { value: pid } = await watching.next();
  await Promise.all([stays!.call('add'), stays!.call('dial', ports['echo']), ends!.call('dial', ports['echo'])]);
  await ends!.call('poll');
  await until('the error was seen', () => node.errors.includes('an error that nobody caught'));
  expect(await stays!.call('add')).toEqual({ count: 2, pid });
  await watching.return();
});

it('An actor starts on a full node under a steady load of jobs', async (test) => {
  const { cluster } = await nodes.useUp(test);
  const up = new AbortController();
  const load = async (): Promise<void> => {
    while (!up.signal.aborted) await cluster.call('naps');
  };
  const callers = Promise.allSettled(Array.from({ length: 4 }, load));
  await cluster.call('naps');
  const added = cluster.actor('counter', 'one').call('add');
  expect(await added.finally(() => up.abort())).toMatchObject({ count: 1 });
  await callers;
});

it('An actor keeps its state if its last snapshot takes longer to pack than it has to end', async () => {
  const actor = await exclusiveActor('slowToPack');
  const add = () => actor.call('add') as Promise<{ count: number; pid: number }>;
  const { pid } = await add();
  await until('the idle actor has ended', () => hasEnded(pid));
  expect((await add()).count).toBe(2);
});

it('An idle actor stays, and says why, if its snapshot blocks for longer than it has to end', async (test) => {
  const { cluster, node } = await nodes.useUp(test);
  const actor = cluster.actor('blocksTooLong', 'one');
  await actor.call('add');
  await until('the trial has failed', () => node.lines('actor-stays').length > 0);
  await expect(actor.call('add')).rejects.toThrow('longer than stopMs');
  expect(await actor.call('add')).toBe(2);
});

it.for(['idle', 'reloaded'])(
  'Actors that end together as %s are not late for the snapshots of the others',
  async (why, test) => {
    const { cluster, node } = await nodes.useUp(test);
    const actors = Array.from({ length: 20 }, (_, key) => cluster.actor(`${why}Crowd`, `${key}`));
    const add = () => Promise.all(actors.map((actor) => actor.call('add')));
    await add();
    const ends = Promise.all(actors.map((actor) => actor.monitor().down));
    // Behind these messages, the monitors have arrived.
    await add();
    if (why === 'reloaded') process.kill(node.pid, 'SIGHUP');
    expect((await ends).filter(({ reason }) => reason === 'crashed')).toEqual([]);
    expect(await add()).toEqual(actors.map(() => 3));
  },
);

it('A stream that a reload cancels does not cost the last snapshot that blocks its process', async (test) => {
  const { cluster, node } = await nodes.useUp(test);
  const actors = ['slow', 'watched'].map((key) => cluster.actor('watchedCrowd', key));
  const add = () => Promise.all(actors.map((actor) => actor.call('add')));
  await add();
  for await (const _ of actors[1]?.stream('watch') ?? []) {
    process.kill(node.pid, 'SIGHUP');
    await until('it has been reloaded', () => node.lines('jobs-reloaded').length > 0);
    break;
  }
  expect(await add()).toEqual([2, 2]);
});

it('Actors without snapshots end in time beside one that keeps their process busy', async (test) => {
  const { cluster, node } = await nodes.useUp(test);
  const keys = Array.from({ length: 60 }, (_, key) => `${key}`);
  await Promise.all(keys.map((key) => cluster.actor('saver', key).call('add')));
  await cluster.actor('saver', 'busy').call('work', keys);
  expect(node.errors).not.toContain('abandoned');
});
