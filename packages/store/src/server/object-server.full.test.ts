import { testFolder } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import { cpSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Link, ListenOptions, Transport } from '@muster/rexi';
import { CloseCode, newIdentity, systemClock, systemEntropy, wsTransport } from '@muster/rexi';
import { abstractSocket, virtualClock } from '@muster/rexi/testing';
import { MemoryConnector } from '../connectors/memory.ts';
import { connectorSuite } from '../testing/connector-suite.ts';
import { lacksFullDisk, withLargestFile } from '../../test/full-disk.ts';
import { pattern, same } from '../testing/pattern.ts';
import { poll } from '@muster/rigs/servers';
import { linkedPorts } from './linked-ports.ts';
import { serveObjects, type ObjectServer, type ObjectServerOptions, type ServerSeams } from './object-server.ts';
import { ServerConnector } from './server-connector.ts';
import type { SharedMemory } from './ring.ts';
import { objectServer } from '../connectors/serve.ts';
import { memoryOfMachine } from './shared-memory.ts';
import type { MemorySharing } from './sharing.ts';
import { serverLimits } from './wire.ts';

const secret = Buffer.from('a secret for object servers');
const seams = { clock: systemClock, entropy: systemEntropy };
const transport = wsTransport({ ...seams, limits: serverLimits });
let count = 0;

type Seams = Partial<ServerSeams>;
const sharing: Seams = { memory: memoryOfMachine };

async function serve(options: Partial<ObjectServerOptions> = {}, more: Seams = {}): Promise<ObjectServer> {
  const server = `test-${process.pid}-${(count += 1)}`;
  return serveObjects({ server, secret, budget: 2 ** 26, ...options }, { ...seams, transport, user: 0, ...more });
}

function connector(
  { instance, address, largest }: ObjectServer,
  more: Seams = {},
  next?: () => Promise<ObjectServer>,
): ServerConnector {
  const ports = linkedPorts({ ...seams, transport, secret, home: { instance, address }, next, ...more });
  return new ServerConnector({ ...seams, config: { kind: 'server', name: 'server' }, ports, largest });
}

/** A client of a server that another one follows, and how often that was looked for. */
async function followed() {
  const [first, next] = [await serve(), await serve()];
  let asked = 0;
  const find = async (): Promise<ObjectServer> => {
    asked += 1;
    return next;
  };
  return { first, next, client: connector(first, {}, find), asked: () => asked };
}

describe('an object server', () => {
  let latest: ObjectServer;
  const servers = new Set<ObjectServer>();
  const open = async (options?: Partial<ObjectServerOptions>, more?: Seams): Promise<ServerConnector> => {
    for (const server of servers) await server.close();
    servers.clear();
    latest = await serve(options, more);
    servers.add(latest);
    return connector(latest, more);
  };
  connectorSuite({ describe, it }, 'a server over a unix socket', {
    open: () => open(),
    openSmall: () => open({ budget: 66_000 }),
    reopen: () => connector(latest),
    count: () => latest.stats().objects,
    seeds: [1],
  });
  connectorSuite({ describe, it }, 'a server that shares memory', {
    open: () => open({}, sharing),
    reopen: () => connector(latest, sharing),
    count: () => latest.stats().objects,
    seeds: [2],
  });

  it('shares memory with each client until the client is gone, for whatever reason', async () => {
    const made = new Set<SharedMemory>();
    const counting: MemorySharing = {
      ...memoryOfMachine,
      make() {
        const one = memoryOfMachine.make();
        if (one === undefined) return undefined;
        const { memory, offer } = one;
        made.add(memory);
        const close = (): void => {
          made.delete(memory);
          memory.close();
        };
        return {
          offer,
          memory: { size: memory.size, write: memory.write.bind(memory), read: memory.read.bind(memory), close },
        };
      },
    };
    const links: Link[] = [];
    const watched: Transport = {
      ...transport,
      async dial(address, options) {
        const link = await transport.dial(address, options);
        links.push(link);
        return link;
      },
    };
    const client = await open({}, { memory: counting, transport: watched });
    await client.put(pattern(10_000));
    await poll(() => made.size || undefined);
    links[0]?.abort('killed');
    await expect.poll(() => made.size).toBe(0);
    await client.close();
  });

  it('accepts a hundred clients that connect at the same time, such as the executors of a node', async () => {
    const client = await open();
    const path = abstractSocket(`muster.instance.${latest.instance}`);
    const sockets = Array.from({ length: 100 }, () => connect(path).resume());
    for (let n = 0; n < 10; n += 1) await client.put(pattern(n));
    expect(sockets.filter(({ closed, readableEnded }) => closed || readableEnded)).toHaveLength(0);
    for (const socket of sockets) socket.destroy();
    await client.close();
  });

  it('polls for the next call for a moment after each answer', async () => {
    let looked = 0;
    const turns = { ...systemClock, soon: (run: () => void) => ((looked += 1), systemClock.soon(run)) };
    const client = await open({}, { turns });
    await client.put(pattern(1));
    expect(looked).toBeGreaterThan(0);
    await client.close();
  });

  it('spills an upload in chunks if it is full, and returns it', async () => {
    const client = await open({ budget: 1_200_000, whenFull: 'spill', spill: new MemoryConnector() });
    const objects = [1, 2, 3, 4, 5, 6].map((n) => pattern(400_000 + n));
    const keys = await Promise.all(objects.map((bytes) => client.put(bytes)));
    const found = await Promise.all(keys.map((key) => client.get(key)));
    expect(found.map((bytes, at) => same(bytes, objects[at] ?? pattern(1)))).toEqual(objects.map(() => true));
    await Promise.all(keys.map((key) => client.evict(key)));
    expect(latest.stats()).toMatchObject({ objects: 0, used: 0 });
    await client.close();
  });

  it('keeps simultaneous uploads for its disk, even if they do not fit into memory together', async () => {
    await open({ budget: 1_000_000, whenFull: 'spill', spill: new MemoryConnector() });
    const clients = [1, 2, 3, 4].map(() => connector(latest, sharing));
    const puts = clients.flatMap((client) => [client.put(pattern(400_000)), client.put(pattern(300_000))]);
    expect((await Promise.allSettled(puts)).map(({ status }) => status)).toEqual(puts.map(() => 'fulfilled'));
    expect(latest.stats()).toMatchObject({ objects: 8 });
    await Promise.all(clients.map((client) => client.close()));
  });

  it('transfers 100 MB in both directions', async () => {
    const client = await open({ budget: 2 ** 28 });
    const bytes = pattern(100 * 2 ** 20);
    const key = await client.put(bytes);
    expect(same(await client.get(key), bytes)).toBe(true);
    await client.close();
  });

  it('waits for a client that computes for minutes without reading or writing', async () => {
    const clock = virtualClock();
    const done: string[] = [];
    const link = {
      peer: { role: 'peer', id: 'p', incarnation: '0'.repeat(16) },
      queued: 1, // As the kernel takes nothing for it either.
      handle: () => {},
      send: () => {},
      close: (code: number) => void done.push(`close ${code}`),
      abort: () => void done.push('abort'),
    } as unknown as Link;
    const accepted: ((given: Link) => void)[] = [];
    const quiet = {
      listen: (address: string, { accept }: ListenOptions) => {
        accepted.push(accept);
        return Promise.resolve({ address, close: () => Promise.resolve() });
      },
    } as unknown as Transport;
    await serveObjects({ secret }, { clock, entropy: systemEntropy, transport: quiet, user: 0 });
    accepted[0]?.(link);
    await clock.pass(10 * 60_000);
    expect(done).toEqual([]);
  });

  it('transfers more data in both directions at once than each side buffers', async () => {
    const client = await open({ budget: 2 ** 28 });
    const bytes = pattern(8 * 2 ** 20);
    const keys = await Promise.all([1, 2, 3, 4, 5, 6].map(() => client.put(bytes)));
    const all = [...keys.map((key) => client.get(key)), ...keys.map(() => client.put(bytes))];
    await expect(Promise.all(all)).resolves.toHaveLength(12);
    await client.close();
  });

  it('copies an object from another server, which it finds by the key', async () => {
    const here = await open();
    const other = await serve({ listen: 'ws://127.0.0.1:0' });
    const there = connector(other);
    const key = await there.put(pattern(300_000));
    expect(key).toContain('.ws://127.0.0.1:');
    const copy = await here.clone(key);
    await other.close();
    expect(same(await here.get(copy), pattern(300_000))).toBe(true);
    await expect(here.get(key)).rejects.toMatchObject({ code: 'server_gone' });
    await there.close();
    await here.close();
  });

  it('is reached through its unix socket on the same machine, whatever address its keys contain', async () => {
    const other = await serve({ listen: 'ws://127.0.0.1:0' });
    const dialled: string[] = [];
    const watched: Transport = {
      ...transport,
      dial: (address, options) => (dialled.push(address), transport.dial(address, options)),
    };
    const stranger = { instance: 'f'.repeat(16), address: undefined };
    const ports = linkedPorts({ ...seams, transport: watched, secret, home: stranger });
    const client = new ServerConnector({ ...seams, config: { kind: 'server', name: 'server' }, ports, largest: 1 });
    const there = connector(other);
    const key = await there.put(pattern(10));
    expect([key.endsWith(other.address ?? ''), await client.exists(key)]).toEqual([true, true]);
    expect(dialled).toEqual([`unix:muster.instance.${other.instance}`]);
    await Promise.all([client.close(), there.close()]);
    await other.close();
  });

  it('closes the connection of a peer that violates the protocol, and no others', async () => {
    const client = await open();
    const identity = newIdentity('peer', 'rude', systemEntropy);
    const address = `unix:muster.instance.${latest.instance}`;
    const key = await client.put(pattern(10));
    for (const frame of [Buffer.alloc(100, 0xff), Buffer.from([1, 0, 0, 0, 0, 0, 1, 3, 0, 0, 0, 1, 250])]) {
      const link = await transport.dial(address, { identity, secret, timeout: 5_000 });
      const ended = new Promise<number>((resolve) => {
        link.handle({ frame: () => {}, drained: () => {}, ended: ({ code }) => resolve(code) });
      });
      link.send([frame]);
      expect([CloseCode.badFrame, CloseCode.badMessage]).toContain(await ended);
    }
    expect(await client.exists(key)).toBe(true);
    await client.close();
  });

  it('answers a call that fails in the server, and the later calls on the same connection', async () => {
    const disk = new MemoryConnector();
    const client = await open({ budget: 100_000, whenFull: 'spill', spill: disk });
    const keys = [await client.put(pattern(60_000)), await client.put(pattern(60_001))];
    disk.get = () => Promise.reject(new TypeError('the disk is broken'));
    await expect(client.fetch(keys[0] ?? '')).rejects.toMatchObject({ code: 'lost' });
    expect((await client.fetch(keys[1] ?? '')).length).toBe(60_001);
    await client.close();
  });

  it.each(['file', 'lmdb'])('spills to a disk that its settings name: %s', async (kind) => {
    const directory = testFolder('spill-');
    const spill = { kind, name: 'spill', directory };
    const name = `test-${process.pid}-${kind}`;
    const settings = { server: name, secret: 'a secret for object servers', budget: 150_000, spill };
    const server = await objectServer({ ...settings, whenFull: 'spill' });
    const client = connector(server);
    const keys = await Promise.all([1, 2, 3].map((n) => client.put(pattern(60_000 + n))));
    const found = await Promise.all(keys.map((key) => client.get(key)));
    expect(found.map((bytes) => bytes?.length)).toEqual([60_001, 60_002, 60_003]);
    await client.close();
    await server.close();
  });

  it.skipIf(lacksFullDisk()).each(['file', 'lmdb'])(
    'refuses objects while its disk is full, and keeps those that it has: %s',
    async (kind) => {
      const directory = testFolder('spill-');
      const spill = { kind, name: 'spill', directory };
      const settings = { server: `test-${process.pid}-full-${kind}`, secret: 'a secret for object servers', spill };
      const server = await objectServer({ ...settings, budget: 3_000_000, whenFull: 'spill' });
      const client = connector(server);
      const keys = await Promise.all([1, 2].map((n) => client.put(pattern(1_400_000 + n))));
      await withLargestFile(1_000_000, async () => {
        for (const size of [1_400_000, 2_000_000])
          await expect(client.put(pattern(size))).rejects.toMatchObject({ code: 'full' });
      });
      keys.push(await client.put(pattern(1_400_003)));
      const found = await Promise.all(keys.map((key) => client.get(key)));
      expect(found.map((bytes, n) => same(bytes, pattern(1_400_001 + n)))).toEqual([true, true, true]);
      await client.close();
      await server.close();
    },
  );

  it('leaves nothing on the disk that it has spilled to', async () => {
    const directory = testFolder('spill-');
    const files = (): string[] =>
      readdirSync(directory, { recursive: true, withFileTypes: true }).flatMap((one) =>
        one.isFile() ? [one.name] : [],
      );
    const spill = { kind: 'file', name: 'spill', directory };
    const settings = { server: `test-${process.pid}-left`, secret: 'a secret for object servers', budget: 150_000 };
    const server = await objectServer({ ...settings, spill, whenFull: 'spill' });
    const client = connector(server);
    await Promise.all([1, 2, 3, 4].map((n) => client.put(pattern(60_000 + n))));
    expect(files()).not.toEqual([]);
    await client.close();
    await server.close();
    expect(files()).toEqual([]);
  });

  it.each(['file', 'lmdb'])(
    'removes what a killed server of its name has spilled to %s, and nothing else',
    async (kind) => {
      const directory = mkdtempSync(join(tmpdir(), 'spill-'));
      const copy = `${directory}-copy`;
      const bytesIn = (): number =>
        readdirSync(directory, { recursive: true, withFileTypes: true })
          .filter((one) => one.isFile())
          .reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
      const start = async (name: string): Promise<ObjectServer> => {
        const settings = {
          server: `test-${process.pid}-${name}`,
          secret: 'a secret for object servers',
          budget: 150_000,
        };
        return objectServer({ ...settings, spill: { kind, name: 'spill', directory }, whenFull: 'spill' });
      };
      const fill = async (server: ObjectServer): Promise<() => Promise<unknown>> => {
        const client = connector(server);
        const keys = await Promise.all([1, 2, 3, 4].map((n) => client.put(pattern(60_000 + n))));
        return async () => {
          const found = await Promise.all(keys.map((key) => client.get(key)));
          await client.close();
          return found.map((bytes) => bytes?.length);
        };
      };
      const killed = await start(`killed-${kind}`);
      await (
        await fill(killed)
      )();
      // A killed server leaves its files as they are.
      cpSync(directory, copy, { recursive: true });
      await killed.close();
      cpSync(copy, directory, { recursive: true });
      writeFileSync(join(directory, 'notes'), 'of somebody else');
      expect(bytesIn()).toBeGreaterThan(60_000);
      const neighbour = await start(`neighbour-${kind}`);
      const read = await fill(neighbour);
      const next = await start(`killed-${kind}`);
      expect(await read()).toEqual([60_001, 60_002, 60_003, 60_004]);
      await Promise.all([neighbour.close(), next.close()]);
      expect(bytesIn()).toBe('of somebody else'.length);
      for (const path of [directory, copy]) rmSync(path, { recursive: true });
    },
  );

  it('fails running calls with `server_gone` when it ends', async () => {
    const client = await open();
    const key = await client.promise();
    const waiting = client.wait(key, { timeout: 60_000 });
    waiting.catch(() => {});
    await poll(() => latest.stats().waiters || undefined);
    await latest.close();
    await expect(waiting).rejects.toMatchObject({ code: 'server_gone' });
    await expect(client.put(pattern(10))).rejects.toMatchObject({ code: 'server_gone' });
    await client.close();
  });

  it('is replaced by the next server of its name for new objects, while its own keys remain lost', async () => {
    const { first, next, client, asked } = await followed();
    const [old, early] = [await client.put(pattern(10)), await client.newKey()];
    await first.close();
    await expect(client.get(old)).rejects.toMatchObject({ code: 'server_gone' });
    const [one, two] = await Promise.all([client.put(pattern(10)), client.put(pattern(20))]);
    expect([one.includes(next.instance), two.includes(next.instance), asked()]).toEqual([true, true, 1]);
    expect((await client.get(two))?.length).toBe(20);
    expect(await client.exists(old)).toBe(false);
    await expect(client.set(early, pattern(10))).rejects.toMatchObject({ code: 'server_gone' });
    await client.close();
    await next.close();
  });

  it.each<[string, (client: ServerConnector) => Promise<unknown>]>([
    ['a batch', async (client) => expect(await client.putBatch([pattern(10)])).toMatchObject([{ ok: true }])],
    ['an object with an owner', (client) => client.keep(pattern(10), { owner: client.newToken() })],
    ['a future', (client) => client.promise()],
    ['a lease', (client) => client.lease(1_000)],
    [
      'a key that came too late',
      (client) => client.newKey().then((key) => client.set(key, pattern(10)).catch(() => {})),
    ],
  ])('is followed by the next also when that is found by %s', async (_, make) => {
    const { first, next, client } = await followed();
    await first.close();
    await make(client);
    expect(await client.newKey()).toContain(next.instance);
    await client.close();
    await next.close();
  });

  it('allows one process per name', async () => {
    const first = await serve({ server: 'taken' });
    await expect(serve({ server: 'taken' })).rejects.toMatchObject({ code: 'bad_options', detail: 'EADDRINUSE' });
    await first.close();
    const next = await serve({ server: 'taken' });
    expect(next.instance).not.toBe(first.instance);
    await next.close();
  });

  it('ends with its owner, unless it was told to stay', async () => {
    const [plain, held] = [await serve(), await serve()];
    const client = connector(held);
    await client.hold(client.newToken(), 2_000);
    plain.orphaned();
    held.orphaned();
    await plain.closed;
    expect(await client.put(pattern(1))).toContain(held.instance);
    await held.closed;
    await client.close();
  });

  it('rejects clients without its secret, and survives invalid data', async () => {
    const client = await open();
    const stranger = linkedPorts({
      ...seams,
      transport,
      secret: Buffer.from('another secret altogether'),
      home: { instance: latest.instance, address: undefined },
    });
    await expect(stranger.to(stranger.home, new AbortController().signal)).rejects.toMatchObject({
      code: 'unauthorized',
    });
    const socket = connect(abstractSocket(`muster.instance.${latest.instance}`));
    socket
      .on('error', () => {})
      .resume()
      .end(Buffer.alloc(10_000, 0xff));
    await poll(() => socket.closed || undefined);
    const key = await client.put(pattern(10));
    expect(await client.exists(key)).toBe(true);
    await client.close();
  });
});
