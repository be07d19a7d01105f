import { closing } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join, relative } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import { inspect } from 'node:util';
import { connect as connectToNats, nkeys } from '@nats-io/transport-node';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { NatsOptions } from '../../libs/backends/src/index.ts';
import { commonFaults } from '../../libs/backends/test/common-faults.ts';
import { FaultSuite } from '../../libs/backends/test/fault-suite.ts';
import {
  documentedUser,
  manage,
  natsOperator,
  natsServer,
  withUsers,
  type NatsServer,
} from '@muster/rigs/nats-servers';
import { lacks, newFolder, openSockets, poll } from '@muster/rigs/servers';
import { systemClock, type Clock } from '../../libs/base/src/index.ts';
import { natsLogs } from '../../libs/log/src/stores/nats.ts';
import { Authority } from '@muster/rexi/certificates';
import { natsConnector } from '../../packages/store/src/connectors/nats.ts';
import { StreamConsumer, StreamProducer } from '../../features/stream/src/index.ts';
import { jetStream, natsCore } from '../../features/stream/src/nats/index.ts';
import { acknowledge, bytesOf, messages, take } from '../../features/stream/src/testing/messages.ts';
import { natsSubjects } from '../harness/nats-subjects.ts';

const producer = 'one';
const features = { natsConnector, natsLogs, jetStream, natsCore };

/** Each feature fails to open with a message that names the cause, and shows the secret nowhere. */
async function expectNoneOpens(options: NatsOptions, cause: RegExp, secret = 'hunter2'): Promise<void> {
  for (const [name, open] of Object.entries(features)) {
    const error: unknown = await open(options).catch((failure: unknown) => failure);
    expect((error as Error).message, name).toMatch(cause);
    expect(inspect(error, { depth: 20 }), name).not.toContain(secret);
  }
}

async function expectAllWork(options: NatsOptions): Promise<void> {
  await (await FaultSuite.open(natsSubjects(options))).expectRecovery();
}

function warnings(): () => string {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([text]) => text).join('\n');
}

async function loseData(server: NatsServer): Promise<void> {
  await server.kill();
  server.wipe();
  await server.revive();
}

/** Repeats a call until its connection is back. */
async function eventually(call: () => Promise<unknown>): Promise<void> {
  await poll(() =>
    call().then(
      () => true,
      () => undefined,
    ),
  );
}

function fileWith(text: string): string {
  const folder = newFolder('nats-files');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'file'), text);
  return join(folder, 'file');
}

/** A server with a user for each feature, who has what the reference lists, but for subjects that contain `without`. */
async function restricted(without = ' '): Promise<(feature: keyof typeof features) => NatsOptions> {
  const users = Object.keys(features).map((user) => documentedUser(user, [user], without));
  const { url } = await natsServer(withUsers(...users));
  return (user) => ({ servers: [url], user, password: 'p', timeout: 5_000 });
}

const uses: Readonly<Record<keyof typeof features, (options: NatsOptions) => Promise<void>>> = {
  async natsConnector(options) {
    const connector = await closing(natsConnector({ ...options, report: () => {} }));
    const key = await connector.put(Buffer.alloc(1_100_000));
    expect(await connector.get(key)).toHaveLength(1_100_000);
    await connector.evict(key);
    expect(await connector.get(key)).toBeUndefined();
  },
  async natsLogs(options) {
    const store = await closing(natsLogs(options));
    const log = store.open('a');
    const following = (async () => {
      for await (const { position } of log.follow()) if (position === 20) return;
    })();
    const appending = (async () => {
      for (let n = 0; n < 20; n += 1) await log.append([Buffer.from('x')]);
    })();
    await Promise.all([following, appending]);
    let count = 0;
    for await (const _ of log.read()) count += 1;
    expect(count).toBe(20);
    await store.remove('a');
  },
  async jetStream(options) {
    const events = await closing(jetStream(options));
    await events.open('t', { groups: ['g'], producer, behind: 2 });
    const reader = await events.subscribe('t', { group: 'g' });
    for (let n = 1; n <= 6; n += 1) {
      await events.publish('t', messages(n, n, n === 6), { producer });
      await acknowledge(reader, await take(reader, 1));
    }
    await events.end('t', producer);
    expect(await reader.read(1)).toBeUndefined();
    await reader.close({ removeGroup: true });
  },
  async natsCore(options) {
    const events = await closing(natsCore(options));
    const reader = await events.subscribe('t');
    await events.publish('t', messages(1, 1), { producer });
    expect(await take(reader, 1)).toHaveLength(1);
  },
};

describe.skipIf(lacks('nats-server'))('On NATS,', { timeout: 60_000 }, () => {
  describe('connector, log and events', () => {
    commonFaults({
      subjects: (port, timeout) => (warnings(), natsSubjects({ servers: [`127.0.0.1:${port}`], timeout })),
      server: () => natsServer(),
      async forgetful() {
        const server = await natsServer();
        return { ...server, revive: () => loseData(server) };
      },
      setFull: (server, is) =>
        manage([server], async ({ streams }) => {
          for (const name of ['MUSTER', 'MUSTER_LOG', 'muster-events-faults'])
            await streams.update(name, { max_bytes: is ? (await streams.info(name)).state.bytes + 1 : -1 });
        }),
      setRestricted: (server, is) =>
        (server as NatsServer).restartWith(
          is
            ? 'no_auth_user: a\nauthorization { timeout: 60, users: [{ user: a, permissions: { publish: "$JS.>" } }] }'
            : '',
        ),
      causes: { full: /maximum bytes exceeded/, restricted: /lacks a permission/ },
    });

    it('say that a stream is full, in an account that demands a budget, and lose nothing', async () => {
      const account = 'accounts { A { jetstream { max_bytes_required: true }, users: [{ user: a, password: p }] } }';
      const options = { servers: [(await natsServer(account)).url], user: 'a', password: 'p' };
      for (const open of Object.values(natsSubjects(options))) await expect(open()).rejects.toThrow('set "budget"');
      const suite = await FaultSuite.open(natsSubjects({ ...options, budget: 50_000 }, 10_000));
      await suite.expectRefusal(/maximum bytes exceeded/, 10);
      await suite.expectNothingLost();
    });

    it('say that the account is full', async () => {
      const account = 'accounts { A { jetstream { max_file: 100000 }, users: [{ user: a, password: p }] } }';
      const options = { servers: [(await natsServer(account)).url], user: 'a', password: 'p' };
      const suite = await FaultSuite.open(natsSubjects(options, 10_000));
      await suite.expectRefusal(/resource limits exceeded/, 20);
      await suite.expectNothingLost();
    });

    it('go on where they were when a full account has room again', async () => {
      const server = await natsServer(
        'no_auth_user: a\naccounts { A { jetstream { max_file: 100000 }, users: [{ user: a }] } }',
      );
      const options = { servers: [server.url] };
      const [log, events] = [(await closing(natsLogs(options))).open('a'), await closing(jetStream(options))];
      const reader = await events.subscribe('t', { group: 'g' });
      await manage([server], async (manager) => {
        await manager.streams.add({ name: 'OTHER' });
        await manager.jetstream().publish('OTHER', Buffer.alloc(90_000));
      });
      for (let after = 0; after < 5; after += 1) await log.append([Buffer.of(after)], { after });
      const bytes = Buffer.alloc(20_000, 7);
      const publish = (): Promise<unknown> =>
        events.publish('t', [{ bytes, number: 1, hasObject: false }], { producer });
      await expect(log.append([bytes], { after: 5 })).rejects.toMatchObject({ code: 'full' });
      await expect(publish()).rejects.toMatchObject({ code: 'overloaded' });
      await manage([server], ({ streams }) => streams.delete('OTHER'));
      const newcomer = (await closing(natsLogs(options))).open('a');
      await expect(newcomer.append([bytes], { after: 0 })).rejects.toMatchObject({ code: 'conflict' });
      expect(await log.append([bytes], { after: 5 })).toBe(6);
      await publish();
      expect(bytesOf(await take(reader, 1))).toEqual([7]);
    });

    it('refuse more replicas than a stream has, whether it exists or not', async () => {
      const servers = [(await natsServer()).url];
      const all = Object.values(natsSubjects({ servers, replicas: 3 }));
      const refusal = { code: 'bad_options', message: expect.stringMatching(/replicas/) as string };
      for (const open of all) await expect(open()).rejects.toMatchObject(refusal);
      await expectAllWork({ servers });
      for (const open of all) await expect(open()).rejects.toMatchObject(refusal);
    });

    it('say that the server has no JetStream', async () => {
      const servers = [(await natsServer('', false)).url];
      for (const open of Object.values(natsSubjects({ servers }))) await expect(open()).rejects.toThrow('--jetstream');
    });
  });

  describe('every feature logs in', () => {
    it('with a password in the address, which no error shows', async () => {
      const server = await natsServer('authorization { timeout: 60, user: app, password: "hunter2/@%" }');
      const at = (login: string): NatsOptions => ({ servers: [`nats://${login}@127.0.0.1:${server.port}`] });
      await expectAllWork(at('app:hunter2/@%'));
      await uses.natsCore(at('app:hunter2%2F%40%25'));
      await expectNoneOpens(at('app:hunter2'), /refused the login/);
      await expectNoneOpens({ servers: ['nats://app:hunter2@[no host'] }, /servers must be/);
      await expectNoneOpens({ servers: 'app:hunter2@127.0.0.1' as never }, /servers must be/);
      warnings();
      await server.kill();
      await expectNoneOpens(at('app:hunter2'), /ECONNREFUSED/);
    });

    it('with a token', async () => {
      const { url, port } = await natsServer('authorization { timeout: 60, token: hunter2 }');
      await uses.natsCore({ servers: [url], token: 'hunter2' });
      await expectAllWork({ servers: [`hunter2@127.0.0.1:${port}`] });
    });

    it('with an NKey, also from the config of a connector', async () => {
      const key = nkeys.createUser();
      const { url } = await natsServer(`authorization { timeout: 60, users: [{ nkey: ${key.getPublicKey()} }] }`);
      const options = { servers: [url], nkey: Buffer.from(key.getSeed()).toString() };
      await expectAllWork(options);
      await closing(natsConnector((await closing(natsConnector(options))).config()));
      await expectNoneOpens({ servers: [url], nkey: 'hunter2' }, /"nkey" cannot be used/);
    });

    it('with a credentials file', async () => {
      const { config, credentials } = natsOperator();
      const servers = [(await natsServer(config)).url];
      await expectAllWork({ servers, credentialsFile: fileWith(credentials) });
      await uses.natsCore({ servers, credentialsFile: fileWith(credentials) });
      await expectNoneOpens({ servers, credentialsFile: fileWith(natsOperator().credentials) }, /refused the login/);
      const content = '-----BEGIN USER NKEY SEED-----\nhunter2';
      await expectNoneOpens({ servers, credentialsFile: content }, /"credentialsFile" must be the path/);
      await expectNoneOpens({ servers, tls: { keyFile: content } }, /"keyFile" must be the path/);
      await expectNoneOpens({ servers, credentialsFile: fileWith('hunter2') }, /credentials file .* cannot be used/);
    });

    it('with certificates, and never without TLS if that is demanded', async () => {
      const validity = { from: new Date(Date.now() - 60_000), until: new Date(Date.now() + 3_600_000) };
      const authority = Authority.create(validity);
      const { cert, key } = authority.issue({ id: 'nats', roles: ['worker'], hosts: ['127.0.0.1'] }, validity);
      const [caFile, certFile, keyFile] = [authority.cert, cert, key].map(fileWith);
      const tls = `tls { cert_file: "${certFile}", key_file: "${keyFile}", ca_file: "${caFile}", verify: true, timeout: 60 }`;
      const server = await natsServer(tls);
      const servers = [server.url];
      await expectAllWork({ servers, tls: { caFile, certFile, keyFile } });
      // nats-server 2.9 has no handshake_first, so a gate does that for a server that only offers TLS.
      const { port: plain } = await natsServer(`${tls}\nallow_non_tls: true`);
      const gate = createTlsServer({ cert, key }, (near) => {
        pipeline(near, connect(plain, '127.0.0.1').unref(), near, () => {});
      }).listen(0, '127.0.0.1');
      onTestFinished(() => void gate.close());
      await once(gate, 'listening');
      const { port } = gate.address() as AddressInfo;
      await expectAllWork({ servers: [`127.0.0.1:${port}`], tls: { caFile, handshakeFirst: true } });
      expect(openSockets(server, { port }), 'sockets that keep the process alive').toBe(0);
      await uses.natsCore({ servers, tls: { ca: authority.cert, cert, key } });
      await expectNoneOpens({ servers, tls: { cert, key } }, /certificate.* as tls.ca/, key.slice(40, 80));
      await expectNoneOpens({ servers, tls: { caFile, cert, key, servername: 'other.test' } }, /tls.servername/);
      await expectNoneOpens({ servers, tls: { caFile, cert: certFile, key: keyFile } }, /texts in PEM/);
      const near = Object.entries({ caFile, certFile, keyFile }).map(([name, path = '']) => [
        name,
        relative('.', path),
      ]);
      const connector = await closing(natsConnector({ servers, tls: Object.fromEntries(near) as object }));
      expect(connector.config(), 'a job has another directory').toMatchObject({ tls: { caFile, certFile, keyFile } });
      await expectNoneOpens({ servers: [`tls://127.0.0.1:${(await natsServer()).port}`] }, /does not support 'tls'/);
    });
  });

  describe('a restricted user', () => {
    it('can do everything with the permissions of the reference', async () => {
      const [said, as] = [warnings(), await restricted()];
      await Promise.all(Object.entries(uses).map(([feature, use]) => use(as(feature as never))));
      expect(said()).toBe('');
    });

    it.for([
      ['natsConnector', '_INBOX'],
      ['natsConnector', 'DIRECT.GET'],
      ['natsLogs', 'MUSTER_LOG_STORED'],
      ['natsLogs', 'MSG.NEXT'],
      ['jetStream', 'muster.events'],
      ['jetStream', 'muster.producers'],
      ['jetStream', 'MSG.NEXT'],
      ['jetStream', '$JS.ACK'],
      ['jetStream', 'MSG.DELETE'],
      ['natsCore', 'muster.broadcast'],
    ] as const)('of %s is told that %s is missing', async ([feature, subject]) => {
      warnings();
      const failure = await uses[feature]((await restricted(subject))(feature)).catch((error: Error) => error);
      expect(failure?.message).toContain('lacks a permission');
      expect(failure?.message).toContain(subject);
    });

    it('of jetStream is warned that it cannot tell consumers of the end of a topic', async () => {
      const said = warnings();
      const events = await jetStream((await restricted('muster.changes'))('jetStream'));
      await events.open('t', { producer });
      await events.end('t', producer);
      await events.close();
      expect(said()).toMatch(/lacks a permission.*muster.changes/);
    });

    it('of natsCore is told that an event was not published', async () => {
      const events = await closing(natsCore((await restricted('broadcast'))('natsCore')));
      await expect(events.publish('t', messages(1, 1), { producer })).rejects.toMatchObject({ code: 'unauthorized' });
    });
  });

  it('logs and topics refuse to write to a stream that deletes messages, unless the user trusts it', async () => {
    const server = await natsServer();
    await expectAllWork({ servers: [server.url] });
    for (const name of ['MUSTER_LOG', 'muster-events-faults'])
      await manage([server], ({ streams }) => streams.update(name, { max_msgs_per_subject: 1_000 }));
    const open = (options: object): Promise<FaultSuite> => {
      const { connector: _, ...subjects } = natsSubjects({ servers: [server.url], ...options });
      return FaultSuite.open(subjects);
    };
    await (await open({})).expectRefusal(/max_msgs_per_subject.*trustServer: true/);
    await (await open({ trustServer: true })).expectWrites();
  });

  it('topics and groups with long names work, and stay apart', async () => {
    const servers = [(await natsServer()).url];
    const [events, core] = [await closing(jetStream({ servers })), await closing(natsCore({ servers }))];
    const names = ['ж'.repeat(54), `${'🍎'.repeat(400)}a`, `${'🍎'.repeat(400)}b`];
    const readers = await Promise.all(
      names.flatMap((name) => [events.subscribe(name, { group: name }), core.subscribe(name)]),
    );
    for (const [n, name] of names.entries())
      for (const system of [events, core]) await system.publish(name, messages(n, n), { producer });
    expect(await Promise.all(readers.map(async (reader) => bytesOf(await take(reader, 1))[0]))).toEqual([
      0, 0, 1, 1, 2, 2,
    ]);
  });

  it('logs whose names are the same in UTF-8 stay apart, also for another process', async () => {
    const servers = [(await natsServer()).url];
    const names = ['a\ud83c', 'a\udf4e', 'a\ufffd'];
    const [writer, reader] = [await closing(natsLogs({ servers })), await closing(natsLogs({ servers }))];
    await Promise.all(names.map((name, n) => writer.open(name).append([Buffer.of(n)], { after: 0 })));
    const found: unknown[] = [];
    for (const name of names.toReversed()) for await (const { value } of reader.open(name).read()) found.push(value[0]);
    expect(found).toEqual([2, 1, 0]);
  });

  it('logs whose names are the same in UTF-8 stay apart after a loss of data', async () => {
    const server = await natsServer();
    const options = { servers: [server.url], report: () => {} };
    const early = (await closing(natsLogs(options))).open('a\ud83c');
    await early.append([Buffer.of(1)]);
    await loseData(server);
    const late = (await closing(natsLogs(options))).open('a\udf4e');
    await late.append([Buffer.of(2)]);
    await eventually(() => early.end());
    expect(await early.append([Buffer.of(3)])).toBe(1);
    expect(await late.end()).toBe(1);
  });

  it('a reader does not get the events of a topic that has taken its stream after a loss of data', async () => {
    const server = await natsServer();
    const options = { servers: [server.url], report: () => {} };
    const early = await closing(jetStream(options));
    const reader = await early.subscribe('x📦', { group: 'g' });
    await loseData(server);
    const late = await closing(jetStream(options));
    for (const [n, topic] of ['x🚚', 'x📦'].entries()) {
      await late.open(topic, { groups: ['g'] });
      await late.publish(topic, messages(n, n), { producer });
    }
    expect(bytesOf(await take(reader, 1))).toEqual([1]);
  });

  it.for([
    ['the same member, after a restart', true, true],
    ['another member, after a restart', false, true],
    ['another member, while the connection stays', false, false],
  ] as const)('acknowledging a lost event spares the one in its place at %s', async ([, isSame, isRestart]) => {
    const server = await natsServer();
    const options = { servers: [server.url], report: () => {} };
    const reader = await (await closing(jetStream(options))).subscribe('t', { group: 'g' });
    await (await closing(jetStream(options))).publish('t', messages(1, 1), { producer });
    const [lost, came] = [await take(reader, 1), performance.now()];
    if (isRestart) await loseData(server);
    else {
      await manage([server], ({ streams }) => streams.delete('muster-events-t'));
      await poll(async () => performance.now() - came > 1_100 || undefined);
    }
    const events = await closing(jetStream(options));
    await events.open('t', { groups: ['g'] });
    await events.publish('t', messages(2, 2), { producer });
    const member = isSame ? reader : await events.subscribe('t', { group: 'g' });
    expect(bytesOf(await take(member, 1))).toEqual([2]);
    await eventually(async () => reader.behind?.());
    await acknowledge(reader, lost);
    expect(await reader.behind?.()).toBe(1);
  });

  it('a full topic takes no event that is behind a refused one', async () => {
    const server = await natsServer();
    const events = await closing(jetStream({ servers: [server.url], budget: 30_000 }));
    await events.open('t', { groups: ['g'] });
    const batch = [20_000, 20_000, 1].map((size, at) => ({
      bytes: Buffer.alloc(size),
      number: at + 1,
      hasObject: false,
    }));
    await expect(events.publish('t', batch, { producer })).rejects.toMatchObject({ code: 'overloaded' });
    const reader = await events.subscribe('t', { group: 'g' });
    expect((await manage([server], ({ streams }) => streams.info('muster-events-t'))).state.messages).toBe(1);
    await acknowledge(reader, await take(reader, 1));
    await eventually(() => events.publish('t', batch, { producer }));
    expect((await take(reader, 2)).map(({ bytes }) => bytes.length)).toEqual([20_000, 1]);
  });

  it('a long log is read although no server answers the request for a consumer', async () => {
    const { url } = await natsServer('mappings { "$JS.API.CONSUMER.CREATE.>": "silence.>" }');
    const silent = await closing(connectToNats({ servers: url }));
    const requests = silent.subscribe('silence.>', { callback: () => {} });
    await silent.flush();
    const log = (await closing(natsLogs({ servers: [url], timeout: 4_000 }))).open('a');
    for (let after = 0; after < 40; after += 1) await log.append([Buffer.of(after)], { after });
    let count = 0;
    for await (const _ of log.read()) count += 1;
    expect(count).toBe(40);
    await silent.flush();
    expect(requests.getReceived()).toBeGreaterThan(0);
  });

  it('a writer goes on after a full account has refused the append of another', async () => {
    const server = await natsServer(
      'no_auth_user: a\naccounts { A { jetstream { max_file: 100000 }, users: [{ user: a }] } }',
    );
    const open = async () => (await closing(natsLogs({ servers: [server.url] }))).open('a');
    const [writer, other] = [await open(), await open()];
    for (let after = 0; after < 3; after += 1) await writer.append([Buffer.of(after)], { after });
    await expect(other.append([Buffer.alloc(200_000)])).rejects.toThrow('until it restarts');
    expect(await writer.append([Buffer.of(3)], { after: 3 })).toBe(4);
  });

  it('a log is read from the right entry after another process has made its stream anew', async () => {
    const server = await natsServer();
    const store = await closing(natsLogs({ servers: [server.url] }));
    const positions = async (after: number): Promise<number[]> => {
      const found: number[] = [];
      for await (const { position } of store.open('a').read({ after })) found.push(position);
      return found;
    };
    for (const name of ['b', 'b', 'a']) await store.open(name).append([Buffer.of(1)]);
    expect(await positions(0)).toEqual([1]);
    await manage([server], ({ streams }) => streams.delete('MUSTER_LOG'));
    const anew = (await closing(natsLogs({ servers: [server.url] }))).open('a');
    for (let after = 0; after < 4; after += 1) await anew.append([Buffer.of(2)], { after });
    await store.open('a').trim(1);
    expect(await positions(1)).toEqual([2, 3, 4]);
  });

  it('a producer makes its groups again after another process has made its stream anew', async () => {
    const server = await natsServer();
    let ahead = 0;
    const clock: Clock = { ...systemClock, now: () => systemClock.now() + ahead };
    const events = await closing(jetStream({ servers: [server.url], clock }));
    await events.open('t', { groups: ['g'] });
    await events.publish('t', messages(1, 1), { producer });
    await manage([server], ({ streams }) => streams.delete('muster-events-t'));
    await (await closing(jetStream({ servers: [server.url] }))).open('t', {});
    ahead = 1_000;
    await events.publish('t', messages(2, 2), { producer });
    expect((await manage([server], ({ consumers }) => consumers.info('muster-events-t', 'g'))).num_pending).toBe(1);
  });

  it('a consumer closes while an acknowledgement waits for a server that stays away', async () => {
    const server = await natsServer();
    const events = await closing(jetStream({ servers: [server.url], report: () => {} }));
    const clock: Clock = { ...systemClock, after: (ms, fire) => systemClock.after(ms / 100, fire) };
    const consumer = await StreamConsumer.open({ subscriber: events, topic: 't', group: 'g', clock });
    const sender = new StreamProducer({ publisher: events });
    await sender.send('t', 1);
    await sender.close();
    const event = await consumer.receive();
    await server.kill();
    const acknowledged = event?.acknowledge().catch((error: unknown) => error);
    await consumer.close();
    expect(await acknowledged).toMatchObject({ code: 'unavailable' });
  });

  it.for([
    ['never greets', 0, false],
    ['greets only once', 1, false],
    ['does not answer a TLS handshake', 0, true],
  ] as const)('no socket to a server that %s stays open', async ([, greetings, handshakeFirst]) => {
    const closed: Promise<unknown>[] = [];
    const mute = createServer((socket) => {
      if (closed.length < greetings) socket.write('INFO {}\r\n');
      closed.push(
        new Promise((resolve) =>
          socket
            .on('error', () => {})
            .on('close', resolve)
            .resume(),
        ),
      );
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void mute.close());
    await once(mute, 'listening');
    const servers = [`127.0.0.1:${(mute.address() as AddressInfo).port}`];
    const tls = handshakeFirst && { handshakeFirst, servername: 'localhost' };
    await expect(natsLogs({ servers, tls, timeout: 200 })).rejects.toMatchObject({ code: 'unavailable' });
    let isClosed = false;
    void Promise.all(closed).then(() => (isClosed = true));
    await expect.poll(() => isClosed, { timeout: 10_000 }).toBe(true);
  });

  it('an event waits for a delay that is no whole number of nanoseconds', async () => {
    const events = await closing(jetStream({ servers: [(await natsServer()).url] }));
    const reader = await events.subscribe('t', { group: 'g' });
    await events.publish('t', messages(1, 1), { producer });
    const [[first], began] = [await take(reader, 1), performance.now()];
    if (first) await reader.retry?.(first, 1_000 / 3);
    await take(reader, 1);
    expect(performance.now() - began).toBeGreaterThan(300);
  });
});
