import assert from 'node:assert/strict';
import { childrenOf } from '@muster/testkit/chaos';
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import type { ServerConnector } from '@muster/store';
import { serverConnector, startObjectServer, type StartedServer } from '@muster/store/server';
import { abstractSocket } from '@muster/rexi/testing';
import { connectorSuite } from '@muster/store/testing';
import fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { failureOf, until, within } from '../harness/wait.ts';

const secret = 'a secret of object servers in tests';
const client = fileURLToPath(new URL('../fixtures/objects/client.mjs', import.meta.url));
const owner = fileURLToPath(new URL('../fixtures/objects/owner.mjs', import.meta.url));
const children: ChildProcess[] = [];
let count = 0;
const newName = (): string => `e2e-${process.pid}-${(count += 1)}`;

interface Started {
  readonly child: ChildProcess;
  readonly instance: string;
  readonly started: boolean;
}

/** Another process that wants that server. */
async function another(server: string): Promise<Started> {
  const child = fork(client, [JSON.stringify({ server, secret })], { execArgv: [] });
  children.push(child);
  const [word] = (await once(child, 'message')) as [Omit<Started, 'child'>];
  return { child, ...word };
}

/** A process that owns so many objects of that server, for so many milliseconds beyond its own end. */
async function owning(server: string, count: number, ms: number): Promise<{ child: ChildProcess; keys: string[] }> {
  const child = fork(owner, [JSON.stringify({ server, secret, count, ms })], { execArgv: [] });
  children.push(child);
  const [{ keys }] = (await once(child, 'message')) as [{ keys: string[] }];
  return { child, keys };
}

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
});

describe('an object server in a process of its own', () => {
  const suite = newName();
  let watch: ServerConnector | undefined;
  let before = 0;
  const signal = (signal: NodeJS.Signals): void => {
    const server = childrenOf(process.pid).find(({ command }) => command.includes('--owned'));
    assert(server);
    process.kill(server.pid, signal);
  };
  afterAll(() => watch?.close());
  connectorSuite({ describe, it }, 'the connector to it', {
    async open() {
      watch ??= await serverConnector({ server: suite, secret });
      before = (await watch.stats()).objects;
      return serverConnector({ server: suite, secret });
    },
    // One server for all tests: some of its objects are those of the tests before.
    count: async () => ((await watch?.stats())?.objects ?? 0) - before,
    seeds: [1],
    faults: {
      async open(report) {
        before = (await watch?.stats())?.objects ?? 0;
        return serverConnector({ server: suite, secret, timeout: 1_000, report });
      },
      faults: { 'stands still': { begin: () => signal('SIGSTOP'), end: () => signal('SIGCONT') } },
    },
  });

  it('is one, however many processes start it at once', async () => {
    const server = newName();
    const all = await Promise.all([1, 2, 3].map(() => another(server)));
    expect(new Set(all.map(({ instance }) => instance)).size).toBe(1);
    expect(all.filter(({ started }) => started)).toHaveLength(1);
  });

  it('is not stopped by a client that closes, and ends with its owner: waits fail, and old keys are nobody else’s', async () => {
    const server = newName();
    const owner = await another(server);
    const [one, two] = [await serverConnector({ server, secret }), await serverConnector({ server, secret })];
    const key = await one.put(Buffer.from('kept'));
    await one.close();
    expect(Buffer.from((await two.get(key)) ?? []).toString()).toBe('kept');
    const future = await two.promise();
    const waiting = failureOf(two.wait(future, { timeout: 60_000 }));

    owner.child.kill('SIGKILL');
    expect(await within('the wait', 60_000, waiting)).toMatchObject({ code: 'server_gone' });
    expect(await within('a get', 60_000, failureOf(two.get(key)))).toMatchObject({ code: 'server_gone' });

    expect(await failureOf(two.put(Buffer.from('new')))).toMatchObject({ code: 'server_gone' });

    // The name is free; who takes it is another server, and nobody's objects are there.
    const next = await serverConnector({ server, secret });
    expect(next.instance).not.toBe(owner.instance);
    expect(await failureOf(next.get(key))).toMatchObject({ code: 'server_gone' });
    expect(await next.exists(key)).toBe(false);
    // Who has used the old one goes on with it.
    expect(await next.exists(await two.put(Buffer.from('new')))).toBe(true);
    await Promise.all([two.close(), next.close()]);
  });

  it('is started anew by who had started it, when it has crashed', async () => {
    const before = new Set(childrenOf(process.pid).map(({ pid }) => pid));
    const connector = await serverConnector({ server: newName(), secret });
    const started = childrenOf(process.pid).filter(({ pid }) => !before.has(pid));
    expect(started).toHaveLength(1);
    for (const { pid } of started) process.kill(pid, 'SIGKILL');
    await until('it is gone', async () => !(await connector.stats().catch(() => undefined)));
    expect(await connector.exists(await connector.put(Buffer.from('new')))).toBe(true);
    await connector.close();
  });

  it('takes the place of one that is just ending, which still accepts and hangs up', async () => {
    const server = newName();
    const ending = createServer((socket) => {
      socket.on('error', () => {}).destroy();
      ending.close();
    });
    ending.listen(`\0muster.objects.${process.getuid?.()}.${server}`);
    await once(ending, 'listening');
    const connector = await serverConnector({ server, secret });
    expect(ending.listening).toBe(false);
    expect(await connector.exists(await connector.put(Buffer.from('kept')))).toBe(true);
    await connector.close();
  });

  it('stays as long as it was asked to when its owner dies', async () => {
    const server = newName();
    const owner = await another(server);
    const connector = await serverConnector({ server, secret });
    const holder = connector.newToken();
    await connector.hold(holder, 30_000);
    owner.child.kill('SIGKILL');
    await once(owner.child, 'exit');
    const key = await connector.put(Buffer.from('kept'));
    expect(await connector.exists(key)).toBe(true);
    await connector.hold(holder, 0);
    await until('the server is gone', async () => !(await connector.exists(key)));
    await connector.close();
  });

  it('cuts a client that talks nonsense off, and no other', async () => {
    const server = newName();
    const started: StartedServer = await startObjectServer({ server, secret });
    const connector = await serverConnector({ server, secret });
    const key = await connector.put(Buffer.alloc(200_000, 1));
    const stranger = connect(abstractSocket(`muster.instance.${started.instance}`));
    stranger.on('error', () => {}).resume().end(Buffer.alloc(100_000, 0xff)); // prettier-ignore
    await new Promise((resolve) => stranger.once('close', resolve));
    expect((await connector.get(key))?.length).toBe(200_000);
    await connector.close();
    await started.stop?.();
    expect(await failureOf(startObjectServer({ server: 'No Name', secret }))).toMatchObject({ code: 'bad_options' });
  });
});

describe('two clients of two servers, over sockets', () => {
  const step = fc.record({
    what: fc.constantFrom('put', 'put', 'get', 'get', 'exists', 'evict'),
    at: fc.nat(1),
    pick: fc.nat(100_000),
  });
  type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;
  /** What has to be there, and at which of the servers. */
  type Known = Map<string, { readonly bytes: Buffer; readonly home: number }>;

  async function perform(clients: readonly ServerConnector[], known: Known, { what, at, pick }: Step): Promise<void> {
    const one = clients[at] as ServerConnector;
    if (what === 'put') {
      const bytes = Buffer.alloc(pick, pick % 251);
      return void known.set(await one.put(bytes), { bytes, home: at });
    }
    const key = [...known.keys()][pick % known.size];
    if (key === undefined) return;
    if (what === 'get') expect(known.get(key)?.bytes.equals((await one.get(key)) ?? Buffer.of())).toBe(true);
    else if (what === 'exists') expect(await one.exists(key)).toBe(true);
    else {
      await one.evict(key);
      known.delete(key);
      expect(await one.exists(key)).toBe(false);
    }
  }

  it('have what a plain Map has, also when a server and an owner are killed in the middle', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 90, maxLength: 90 }), async (steps) => {
        const names = [newName(), newName()] as const;
        const [first] = await Promise.all(names.map(another));
        const clients = await Promise.all(names.map((server) => serverConnector({ server, secret })));
        const known: Known = new Map();
        const agree = async (): Promise<void> => {
          for (const [home, one] of clients.entries())
            expect((await one.stats()).objects).toBe([...known.values()].filter((each) => each.home === home).length);
        };
        for (const one of steps.slice(0, 30)) await perform(clients, known, one);
        await agree();

        const [server] = childrenOf(first?.child.pid ?? 0);
        process.kill(server?.pid ?? Number.NaN, 'SIGKILL');
        const lost = [...known].flatMap(([key, { home }]) => (home === 0 ? [key] : []));
        for (const key of lost) known.delete(key);
        for (const key of lost)
          expect(await within('a get', 60_000, failureOf(clients[1]?.get(key) ?? Promise.resolve()))).toMatchObject({
            code: 'server_gone',
          });
        clients[0] = await serverConnector({ server: names[0], secret });
        for (const one of steps.slice(30, 60)) await perform(clients, known, one);
        await agree();

        const owned = await owning(names[1], 5, 3_000);
        for (const one of steps.slice(60)) await perform(clients, known, one);
        for (const key of owned.keys) expect(await clients[0]?.exists(key)).toBe(true);
        owned.child.kill('SIGKILL');
        await until('what it owned is gone', async () => (await clients[1]?.stats())?.owned === 0);
        await agree();
        await Promise.all(clients.map((one) => one.close()));
      }),
      { numRuns: 1, endOnFailure: true },
    );
  });
});
