import { closing } from '@muster/rigs/cleanup';
import { createHash, randomBytes } from 'node:crypto';
import { connect } from '@nats-io/transport-node';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { holdPort } from '@muster/rigs/held-port';
import { Messages, NatsConnection } from '@muster/backends/nats';
import { manage, mirror, natsCluster, natsServer } from '@muster/rigs/nats-servers';
import { lacks, openSockets, startNats, type TestServer } from '@muster/rigs/servers';
import { FaultyProxy } from '@muster/base/testing';
import { bundledSuite, readsManyOverSlowLink, sharesSlowLink } from '../../test/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { survivesCuts } from '../../test/survives-cuts.ts';
import { packRecord } from '../backend/record.ts';
import { natsLogs } from './nats.ts';

describe.skipIf(lacks('nats-server'))('On a real NATS server', () => {
  let server: TestServer;
  let places = 0;
  beforeAll(async () => void (server = await startNats()));
  afterAll(() => server.stop());

  logSuite({ describe, it }, 'natsLogs', {
    open: () => natsLogs({ servers: [server.url], stream: `T${(places += 1)}` }),
    again: () => natsLogs({ servers: [server.url], stream: `T${places}` }),
  });

  it('keeps every acknowledged entry of writers that fill its budget, again and again', async () => {
    const [stream, report] = [`T${(places += 1)}`, vi.fn<(text: string) => void>()];
    const open = () => closing(natsLogs({ servers: [server.url], stream, budget: 4_000, report }));
    const stores = [await open(), await open(), await open()];
    const counts = [0, 0, 0];
    for (let round = 0; round < 5; round += 1) {
      const fill = stores.map(async (store, n) => {
        const log = store.open(`log${n}`);
        for (let size = 300 + 17 * round + n; size > 0; size -= 60)
          await log.append([new Uint8Array(size)]).then(
            (position) => (counts[n] = position),
            (error: unknown) => expect(String(error)).toContain('maximum bytes exceeded'),
          );
      });
      await Promise.all(fill);
      const { state } = await manage([server], ({ streams }) => streams.info(stream));
      expect(state.messages).toBe(counts.reduce((sum, count) => sum + count));
      await stores[round % 3]?.remove(`log${round % 3}`);
      counts[round % 3] = 0;
    }
    await open();
    expect(report).not.toHaveBeenCalled();
    await manage([server], ({ streams }) => streams.purge(stream));
    const earlier = await connect({ servers: server.url });
    await earlier.request(`${stream}.a`, 'unpadded').finally(() => earlier.close());
    await open();
    expect(report).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('from an earlier release'));
  });

  bundledSuite({ describe, it }, 'natsLogs', {
    open: () => natsLogs({ servers: [server.url], stream: `T${(places += 1)}` }),
  });

  it('refuses a stream that drops what no consumer waits for', async () => {
    const options = { servers: [server.url], stream: 'MODEL' };
    await (await natsLogs(options)).close();
    await manage([server], async ({ streams }) => {
      const { config } = await streams.info('MODEL');
      await streams.delete('MODEL');
      await streams.add({ ...config, retention: 'interest' });
    });
    await expect(natsLogs(options)).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('takes a timeout that is longer than the timers of Node can be', async () => {
    const store = await natsLogs({ servers: [server.url], stream: 'PATIENT', timeout: 2 ** 31 });
    expect(await store.open('a').append([Buffer.from('x')])).toBe(1);
    await store.close();
  });

  it('lets followers catch up over a slow link, and appends meanwhile', async () => {
    expect(
      await sharesSlowLink(server.port, (port) =>
        natsLogs({ servers: [`nats://127.0.0.1:${port}`], stream: 'SLOW', timeout: 3_000 }),
      ),
    ).toBe('xxxx');
  }, 60_000);

  it('reads many logs at once over a slow link, although they wait in line for longer than the timeout', async () => {
    expect(
      await readsManyOverSlowLink(server.port, (port) =>
        natsLogs({
          servers: [`nats://127.0.0.1:${port}`],
          stream: 'MANY',
          timeout: port === server.port ? 10_000 : 1_000,
        }),
      ),
    ).toBe(3_000_000);
  }, 60_000);

  it('fetches the record of a quiet log once for its follower, while other logs change', async () => {
    const store = await natsLogs({ servers: [server.url], stream: 'QUIET', timeout: 1_000 });
    const spy = await connect({ servers: server.url });
    onTestFinished(async () => void (await Promise.all([store.close(), spy.close()])));
    const [quiet, live] = [store.open('quiet'), store.open('live')];
    await quiet.append([Buffer.alloc(200_000)]);
    let [looks, fetched] = [0, 0];
    spy.subscribe('$JS.API.STREAM.INFO.QUIET', { callback: () => void (looks += 1) });
    spy.subscribe('_INBOX.>', { callback: (_, { data }) => void (fetched += data.length > 200_000 ? 1 : 0) });
    await spy.flush();
    const follower = quiet.follow()[Symbol.asyncIterator]();
    await follower.next();
    follower.next().catch(() => {});
    const change = async (): Promise<number> => (await live.trim(await live.append([Buffer.from('x')])), looks);
    await expect.poll(change, { timeout: 20_000 }).toBeGreaterThanOrEqual(8);
    expect(fetched).toBe(1);
  }, 60_000);

  it('fails all reads in line when the server falls silent, so that none is served before the next attempts', async () => {
    const own = await natsServer();
    const nats = await closing(NatsConnection.open('test', { servers: [own.url], timeout: 1_000 }));
    const messages = new Messages(nats, await nats.ask(({ streams }) => streams.add({ name: 'S' })));
    await own.freeze();
    const answers = await Promise.allSettled(Array.from({ length: 5_000 }, () => messages.newest('S')));
    await own.kill();
    for (const answer of answers) expect(answer).toMatchObject({ reason: { code: 'timeout' } });
  }, 30_000);

  it('does not send the reads that were cancelled while they waited in line', async () => {
    const store = await natsLogs({ servers: [server.url], stream: 'CANCELLED' });
    const spy = await connect({ servers: server.url });
    onTestFinished(async () => void (await Promise.all([store.close(), spy.close()])));
    const questions = spy.subscribe('$JS.API.STREAM.MSG.GET.CANCELLED', { callback: () => {} });
    await spy.flush();
    const log = store.open('a');
    const leaving = new AbortController();
    const reads = Array.from({ length: 200 }, () =>
      log.read({ signal: leaving.signal })[Symbol.asyncIterator]().next(),
    );
    leaving.abort();
    await Promise.allSettled(reads);
    expect(await log.end()).toBe(0);
    await spy.flush();
    expect(questions.getReceived()).toBeGreaterThan(0);
    // Two for each of those under way, since the log is empty.
    expect(questions.getReceived()).toBeLessThanOrEqual(66);
  });

  it('lists no logs after the server has lost the stream', async () => {
    const store = await closing(natsLogs({ servers: [server.url], stream: 'WIPED' }));
    await store.open('a').append([Buffer.from('x')]);
    await manage([server], ({ streams }) => streams.delete('WIPED'));
    expect(await store.list?.('')).toEqual([]);
  });

  it('refuses a list, without retries, while the newest entry of any log is from an earlier build', async () => {
    const store = await natsLogs({ servers: [server.url], stream: 'UNNAMED' });
    const earlier = await connect({ servers: server.url });
    onTestFinished(async () => void (await Promise.all([store.close(), earlier.close()])));
    await store.open('a').append([Buffer.from('x')]);
    const subject = `UNNAMED.${createHash('sha256').update('a').digest('base64url')}`;
    await earlier.request(subject, packRecord(randomBytes(12), 2, [Buffer.from('x')]));
    await expect(store.list?.('other')).rejects.toMatchObject({ code: 'unavailable', cause: { retryable: false } });
    await store.open('a').append([Buffer.from('x')]);
    expect(await store.list?.('')).toEqual(['a']);
  });

  it('fails a follower that waits when an operator deletes the stream', async () => {
    const store = await closing(natsLogs({ servers: [server.url], stream: 'DELETED', timeout: 2_000 }));
    const log = store.open('a');
    await log.append([Buffer.from('x')]);
    const follower = log.follow()[Symbol.asyncIterator]();
    await follower.next();
    const waits = follower.next().catch((error: unknown) => error);
    for (let n = 0; n < 10; n += 1) await log.end();
    await manage([server], ({ streams }) => streams.delete('DELETED'));
    expect(await waits).toMatchObject({ code: 'conflict' });
  });

  it('follows the records of an earlier build through a trim, and fails when they are replaced', async () => {
    // No message tells the follower of anything, as if it were not connected.
    const republish = { src: 'EARLIER.*', dest: 'unheard.{{wildcard(1)}}' };
    await manage([server], ({ streams }) =>
      streams.add({ name: 'EARLIER', subjects: ['EARLIER.*'], discard: 'new', republish }),
    );
    const store = await natsLogs({ servers: [server.url], stream: 'EARLIER', timeout: 2_000 });
    const earlier = await connect({ servers: server.url });
    onTestFinished(async () => void (await Promise.all([store.close(), earlier.close()])));
    const subject = `EARLIER.${createHash('sha256').update('a').digest('base64url')}`;
    const write = async (...positions: number[]): Promise<void> => {
      for (const at of positions) await earlier.request(subject, packRecord(randomBytes(12), at, [Buffer.from('x')]));
    };
    const log = store.open('a');
    await write(1);
    const follower = log.follow()[Symbol.asyncIterator]();
    await follower.next();
    await write(2);
    await log.trim(1);
    expect(await follower.next()).toMatchObject({ value: { position: 2 } });
    await store.remove('a');
    await write(1, 2);
    for await (const _ of log.read());
    await write(3, 4);
    await expect(follower.next()).rejects.toMatchObject({ code: 'conflict' });
  });

  it('gives a follower an entry of which no message has told it', async () => {
    const connection = await connect({ servers: server.url });
    const republish = { src: 'DEAF.*', dest: 'elsewhere.{{wildcard(1)}}' };
    await (
      await jetstreamManager(connection)
    ).streams.add({ name: 'DEAF', subjects: ['DEAF.*'], discard: 'new', republish });
    await connection.close();
    const store = await closing(natsLogs({ servers: [server.url], stream: 'DEAF', timeout: 2_000 }));
    const log = store.open('a');
    const follower = log.follow()[Symbol.asyncIterator]();
    for (const position of [1, 2, 3]) {
      const next = follower.next();
      await log.end();
      await log.append([Buffer.from('x')]);
      expect(await next).toMatchObject({ value: { position } });
    }
  }, 30_000);

  it('refuses appends only while its stream has a limit at which it deletes', async () => {
    const options = { servers: [server.url], stream: 'LIMITED' };
    await (await natsLogs(options)).close();
    const limit = (count: number) =>
      manage([server], ({ streams }) => streams.update('LIMITED', { max_msgs_per_subject: count }));
    await limit(5);
    const log = (await closing(natsLogs(options))).open('a');
    await expect(log.append([Buffer.from('x')])).rejects.toThrow('max_msgs_per_subject');
    await limit(-1);
    expect(await log.append([Buffer.from('x')])).toBe(1);
  });

  it('reads a long log that shares its stream with others', async () => {
    const store = await natsLogs({ servers: [server.url], stream: 'LONG' });
    const logs = ['a', 'b', 'c'].map((name) => store.open(name));
    for (let n = 0; n < 300; n += 1) await Promise.all(logs.map((log) => log.append([Buffer.from(`${n}`)])));
    for (const after of [0, 7, 150, 299]) {
      const found: string[] = [];
      for await (const { value } of (logs[1] ?? store.open('b')).read({ after })) found.push(String(value));
      expect(found).toEqual(Array.from({ length: 300 - after }, (_, n) => `${after + n}`));
    }
    await store.close();
  });

  it.each([1, 2, 3])('fails a follower when its entries were lost, and %i others have come', async (count) => {
    const options = { servers: [server.url], stream: `LOST${count}` };
    const [one, other] = [await natsLogs(options), await natsLogs(options)];
    onTestFinished(async () => void (await Promise.all([one.close(), other.close()])));
    for (const text of ['a', 'b']) await one.open('a').append([Buffer.from(text)]);
    const follower = one.open('a').follow()[Symbol.asyncIterator]();
    for (const position of [1, 2]) expect(await follower.next()).toMatchObject({ value: { position } });
    await other.remove('a');
    for (let n = 0; n < count; n += 1) await other.open('a').append([Buffer.from('x')]);
    await expect(follower.next()).rejects.toMatchObject({ code: 'conflict' });
  });

  it('keeps the entry of a log that is written anew while the old one is trimmed', async () => {
    const store = await closing(natsLogs({ servers: [server.url], stream: 'ANEW' }));
    const log = store.open('a');
    for (let n = 0; n < 4; n += 1) await log.append([Buffer.from('old')]);
    const spy = vi.spyOn(Messages.prototype, 'get').mockImplementationOnce(async function (this: Messages, query) {
      spy.mockRestore();
      await store.remove('a');
      await store.open('a').append([Buffer.from('new')]);
      return this.get(query);
    });
    await log.trim(3);
    expect(await log.end()).toBe(1);
  });

  it('reads nothing of a removed log from a mirror of its stream', async () => {
    const store = await closing(natsLogs({ servers: [server.url], stream: 'MIRRORED' }));
    const write = async (text: string): Promise<void> => {
      for (let n = 0; n < 2; n += 1) await store.open('a').append([Buffer.from(text)]);
    };
    await write('old');
    await mirror(server, 'MIRRORED');
    await store.remove('a');
    await write('new');
    const texts = new Set<string>();
    for (let n = 0; n < 30; n += 1) for await (const { value } of store.open('a').read()) texts.add(String(value));
    expect([...texts]).toEqual(['new']);
  });

  it('does not say that a log with replicas is removed if a writer has continued it meanwhile', async () => {
    const servers = (await natsCluster()).map(({ url }) => url);
    const store = await closing(natsLogs({ servers, replicas: 3, timeout: 30_000 }));
    const log = store.open('a');
    let end = 0;
    while (end < 20) end = await log.append([Buffer.from('x')]);
    const outcomes = Promise.allSettled([store.remove('a')]);
    const append = async (): Promise<unknown> => (end = await log.append([Buffer.from('x')], { after: end }));
    for (let n = 0; n < 20; n += 1) await append().catch(() => {});
    const [removal] = await outcomes;
    expect(removal).toMatchObject((await log.end()) === 0 ? { status: 'fulfilled' } : { reason: { code: 'conflict' } });
  }, 90_000);

  it('fails a follower that may no longer ask whether its log was removed', async () => {
    const rights = (denied: string): string =>
      `authorization { timeout: 60, users: [{ user: u, password: p, permissions: { publish: { deny: "${denied}" } } }] }`;
    const own = await natsServer(rights('nothing'));
    const store = await natsLogs({ servers: [own.url], user: 'u', password: 'p', timeout: 2_000, report: () => {} });
    onTestFinished(() => store.close());
    const waits = store.open('a').follow()[Symbol.asyncIterator]().next();
    const named = { code: 'unavailable', detail: expect.stringContaining('STREAM.INFO.MUSTER_LOG') as string };
    await Promise.all([expect(waits).rejects.toMatchObject(named), own.restartWith(rights('$JS.API.STREAM.INFO.*'))]);
  });

  it('appends once and in order while connections are cut', async () => {
    const proxy = new FaultyProxy(() => server.port);
    const port = await proxy.start();
    const store = await natsLogs({ servers: [`nats://127.0.0.1:${port}`], stream: 'CUT' });
    await survivesCuts(store, proxy);
    await store.close();
    await proxy.stop();
  }, 60_000);

  it.each([17, 30])('asks the leader for entry %i if the replica that serves a reader lacks it', async (lacking) => {
    const store = await closing(natsLogs({ servers: [server.url], stream: `GAP${lacking}` }));
    const log = store.open('a');
    const sent = Array.from({ length: 60 }, (_, n) => n + 1);
    for (const n of sent) await log.append([Buffer.of(n)]);
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its object
    const { pages } = Messages.prototype;
    const spy = vi.spyOn(Messages.prototype, 'pages').mockImplementation(async function* (this: Messages, ...asked) {
      for await (const page of pages.apply(this, asked)) yield page.filter(({ sequence }) => sequence !== lacking);
    });
    onTestFinished(() => spy.mockRestore());
    const found: number[] = [];
    for await (const { value } of log.read()) found.push(...value);
    expect(found).toEqual(sent);
  });

  it("does not touch somebody else's stream", async () => {
    const connection = await connect({ servers: server.url });
    await (await jetstreamManager(connection)).streams.add({ name: 'THEIRS', subjects: ['theirs.>'] });
    await connection.close();
    const failure = natsLogs({ servers: [server.url], stream: 'THEIRS' });
    await expect(failure).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('keeps no process alive while nothing is under way', async () => {
    const before = openSockets(server);
    const store = await natsLogs({ servers: [server.url], stream: 'IDLE' });
    await store.open('a').append([Buffer.from('x')]);
    expect(openSockets(server)).toBeLessThanOrEqual(before);
    await store.close();
  });

  it('says at once that there is no server', async () => {
    using held = await holdPort();
    const opened = natsLogs({ servers: [`nats://127.0.0.1:${held.port}`] });
    await expect(opened).rejects.toMatchObject({ code: 'unavailable' });
  });
});
