import { closing } from '@muster/rigs/cleanup';
import { connect } from '@nats-io/transport-node';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FaultSuite } from '../../libs/backends/test/fault-suite.ts';
import { documentedUser, manage, natsCluster, natsServer, withUsers, type NatsServer } from '@muster/rigs/nats-servers';
import { lacks, poll } from '@muster/rigs/servers';
import { natsLogs } from '../../libs/log/src/stores/nats.ts';
import { natsConnector } from '../../packages/store/src/connectors/nats.ts';
import { StreamProducer } from '../../features/stream/src/index.ts';
import { jetStream } from '../../features/stream/src/nats/index.ts';
import { natsSubjects } from '../harness/nats-subjects.ts';

const timeout = 2_000;

async function leaderOf(members: readonly NatsServer[], stream: string): Promise<NatsServer> {
  return poll(async () => {
    const info = await manage(members, ({ streams }) => streams.info(stream)).catch(() => undefined);
    return members[Number(info?.cluster?.leader || Number.NaN)];
  });
}

async function stepDown({ url }: NatsServer, stream: string): Promise<void> {
  const operator = await connect({ servers: url });
  await operator.request(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`).catch(() => {});
  await operator.close();
}

/** Makes the streams, which takes its time in a cluster. */
async function prepared(replicas: number): Promise<readonly NatsServer[]> {
  const members = await natsCluster();
  await FaultSuite.open(natsSubjects({ servers: members.map(({ url }) => url), replicas, timeout: 20_000 }));
  return members;
}

async function opened(through: NatsServer | undefined, replicas: number): Promise<FaultSuite> {
  const suite = await FaultSuite.open(natsSubjects({ servers: [through?.url ?? ''], replicas, timeout }));
  await suite.expectRecovery();
  return suite;
}

describe.skipIf(lacks('nats-server'))('Connector, log and events on NATS', { timeout: 600_000 }, () => {
  it('lose nothing with three replicas, and go on without the one server whose address they know', async () => {
    const members = await prepared(3);
    const leader = await leaderOf(members, 'MUSTER_LOG');
    const suite = await opened(leader, 3);
    await suite.writeDuring(() => leader.kill());
    await suite.expectRecovery();
    await suite.writeDuring(() => leader.revive());
    await suite.expectRecovery();
  });

  it('lose nothing with three replicas when the server of their connection freezes', async () => {
    const members = await prepared(3);
    const suite = await opened(members[0], 3);
    await suite.writeDuring(async () => members[0]?.freeze());
    await suite.expectRecovery();
  });

  it.for(['killed', 'frozen'])(
    'finish their calls, each once, when two leaders in turn are %s',
    { tags: 'long' },
    async (fault) => {
      const members = await prepared(3);
      const [bystander, ...others] = members as [NatsServer, ...NatsServer[]];
      const options = { servers: [bystander.url], replicas: 3, timeout: 40_000 };
      const [store, connector] = [await natsLogs(options), await natsConnector(options)];
      onTestFinished(async () => void (await Promise.all([store.close(), connector.close()])));
      const [key, short] = [await connector.put(Buffer.of(7)), store.open('short')];
      const logs = ['a', 'b', 'c', 'd'].map((name) => ({ log: store.open(name), sent: [] as string[] }));
      const calls: (() => Promise<unknown>)[] = [
        ...logs.map(({ log, sent }, n) => async () => {
          const [value, after] = [`${sent.length}`, sent.length];
          sent.push(value);
          expect(await log.append([Buffer.from(value)], n % 2 ? { after } : {})).toBe(after + 1);
        }),
        async () => short.trim(await short.append([Buffer.of(1)])),
        () => short.end(),
        async () => expect(await connector.get(key)).toHaveLength(1),
        async () => expect(await connector.exists(await connector.put(Buffer.of(1)))).toBe(true),
        async () => connector.evict(await connector.put(Buffer.of(1))),
        () => connector.put(Buffer.alloc(1_100_000)).then(() => short.end()),
      ];
      const repeat = (count: number): Promise<unknown> =>
        Promise.all(
          calls.map(async (call, at) => {
            for (let n = 0; n < (at < logs.length ? count : count / 50); n += 1) await call();
          }),
        );
      /** The server of the connections stays, so that nothing but the election tells of the fault. */
      const leaderElsewhere = (stream: string): Promise<NatsServer> =>
        poll(async () => {
          const leader = await leaderOf(members, stream);
          if (others.includes(leader)) return leader;
          await stepDown(bystander, stream);
          return undefined;
        });
      for (const stream of ['MUSTER_LOG', 'MUSTER']) {
        const leader = await leaderElsewhere(stream);
        const working = repeat(500);
        await Promise.all([working, short.end().then(() => (fault === 'killed' ? leader.kill() : leader.freeze()))]);
        // After a thaw, a leader of 2.9.10 can keep other messages than the rest of its cluster, whichever client writes.
        if (fault === 'frozen') await leader.kill();
        await leader.revive();
        await repeat(100);
      }
      for (const { log, sent } of logs) {
        const found: string[] = [];
        for await (const { value } of log.read()) found.push(Buffer.from(value).toString());
        expect(found).toEqual(sent);
      }
    },
  );

  it('keep the other objects and logs on a replica that crashes after an eviction and a trim', async () => {
    const members = await prepared(3);
    const [bystander, victim] = members as [NatsServer, NatsServer];
    const options = { servers: [bystander.url], replicas: 3, timeout: 40_000 };
    const [store, connector] = [await natsLogs(options), await natsConnector(options)];
    onTestFinished(async () => void (await Promise.all([store.close(), connector.close()])));
    const [key, kept, short] = [await connector.put(Buffer.of(7)), store.open('kept'), store.open('short')];
    await kept.append([Buffer.of(7)]);
    await store.open('gone').append([Buffer.of(1)]);
    await store.remove('gone');
    for (let n = 0; n < 5; n += 1) await short.append([Buffer.of(n)]);
    await Promise.all([short.trim(3), short.trim(3)]);
    for (const size of [1, 2_500_000]) await connector.evict(await connector.put(Buffer.alloc(size)));
    await victim.kill();
    await victim.revive();
    for (const stream of ['MUSTER', 'MUSTER_LOG'])
      while ((await leaderOf(members, stream)) !== victim) await stepDown(bystander, stream);
    expect(await connector.get(key)).toHaveLength(1);
    expect([await kept.end(), await store.open('gone').end()]).toEqual([1, 0]);
    const positions: number[] = [];
    for await (const { position } of short.read()) positions.push(position);
    expect(positions).toEqual([4, 5]);
    expect((await manage(members, ({ streams }) => streams.info('MUSTER'))).state.messages).toBe(1);
  });

  it('keep the ends of topics on a replica that crashes after another producer has ended', async () => {
    const members = await prepared(3);
    const [bystander, victim] = members as [NatsServer, NatsServer];
    const events = await closing(jetStream({ servers: [bystander.url], replicas: 3, timeout: 40_000 }));
    for (const topic of ['first', 'second']) {
      const producer = new StreamProducer({ publisher: events });
      await producer.send(topic, 1);
      await producer.close();
    }
    const records = async () =>
      (await manage(members, ({ streams }) => streams.info('muster-producers', { subjects_filter: '>' }))).state
        .subjects;
    const before = await records();
    await victim.kill();
    await victim.revive();
    while ((await leaderOf(members, 'muster-producers')) !== victim) await stepDown(bystander, 'muster-producers');
    expect(await records()).toEqual(before);
  });

  it('give each position of a log with three replicas to one of the writers that race for it', async () => {
    const servers = (await prepared(3)).map(({ url }) => url);
    const open = async () => {
      const store = await closing(natsLogs({ servers, replicas: 3, timeout: 20_000 }));
      return store.open('race');
    };
    const [reader, ...writers] = await Promise.all([open(), open(), open(), open()]);
    const acknowledged: string[] = [];
    for (let round = 0; round < 100; round += 1) {
      const appends = writers.map(
        async (log, n) => `${await log.append([Buffer.from(`${round}.${n}`)])} ${round}.${n}`,
      );
      acknowledged.push(...(await Promise.all(appends)));
    }
    const found: string[] = [];
    for await (const { position, value } of reader.read()) found.push(`${position} ${Buffer.from(value).toString()}`);
    expect(found.toSorted()).toEqual(acknowledged.toSorted());
  });

  it('go on when the server with the only replica is back', async () => {
    const members = await prepared(1);
    const streams = ['MUSTER', 'MUSTER_LOG', 'muster-producers', 'muster-events-faults'];
    const holders = await Promise.all(streams.map((stream) => leaderOf(members, stream)));
    const suite = await opened(
      members.find((member) => member !== holders.at(-1)),
      1,
    );
    for (const holder of new Set(holders)) {
      await suite.writeDuring(() => holder.kill('SIGTERM'));
      // Until the others have noticed it, and call its streams offline.
      const away = streams[holders.indexOf(holder)] ?? '';
      const others = members.filter((member) => member !== holder);
      const isOffline = (error: Error): true | undefined => /offline/.test(error.message) || undefined;
      await suite.writeDuring(() =>
        poll(() => manage(others, (manager) => manager.streams.info(away)).then(() => undefined, isOffline), 300_000),
      );
      await holder.revive();
      await suite.expectRecovery();
    }
  });

  it.for([1, 3])('warn once of replicas on nats-server 2.9, and not of a single copy (%i)', async (replicas) => {
    const servers = (await prepared(replicas)).map(({ url }) => url);
    const said: string[] = [];
    const options = { servers, replicas, timeout: 20_000, report: (text: string) => void said.push(text) };
    const [store, events] = [await natsLogs(options), await jetStream(options)];
    onTestFinished(async () => void (await Promise.all([store.close(), events.close()])));
    const producer = new StreamProducer({ publisher: events });
    for (const topic of ['first', 'second']) await producer.send(topic, 1);
    await producer.close();
    expect(said.filter((text) => text.includes('after it was frozen'))).toHaveLength(replicas === 3 ? 2 : 0);
  });

  it('write, read and delete with three replicas and exactly the documented permissions', async () => {
    const replicated = 'connector and logs on 2.9 with replicas';
    const users = [
      documentedUser('connector', ['natsConnector', replicated]),
      documentedUser('log', ['natsLogs', replicated]),
      documentedUser('events', ['jetStream']),
    ];
    const servers = (await natsCluster(withUsers(...users))).map(({ url }) => url);
    const said: string[] = [];
    const report = (text: string): void => void said.push(text);
    const as = (user: string) => ({ servers, user, password: 'p', replicas: 3, timeout: 20_000, report });
    const subjects = ['connector', 'log', 'events'].map((user) => [user, natsSubjects(as(user))[user]!] as const);
    const suite = await FaultSuite.open(Object.fromEntries(subjects));
    await suite.expectWrites(40);
    await suite.expectNothingLost();
    const [connector, store] = [await natsConnector(as('connector')), await natsLogs(as('log'))];
    onTestFinished(async () => void (await Promise.all([store.close(), connector.close()])));
    for (const size of [1, 1_100_000]) {
      const key = await connector.put(Buffer.alloc(size));
      await connector.evict(key);
      expect(await connector.exists(key)).toBe(false);
    }
    await store.open('faults').trim(10);
    await store.remove('faults');
    expect(await store.list?.('')).toEqual([]);
    expect(said.join()).not.toContain('permission');
  });

  it('refuse streams of a cluster that have fewer replicas than asked', async () => {
    const members = await prepared(1);
    for (const open of Object.values(natsSubjects({ servers: members.map(({ url }) => url), replicas: 3 })))
      await expect(open()).rejects.toThrow(/"replicas" is 3, but the stream \S+ has 1/);
  });

  it('acknowledge nothing while streams that others have made after a loss of data have too few replicas', async () => {
    const members = await prepared(3);
    const options = { servers: members.map(({ url }) => url), timeout: 20_000 };
    const { connector, log } = natsSubjects({ ...options, replicas: 3 });
    const suite = await FaultSuite.open({ connector: connector!, log: log! });
    await Promise.all(members.map((member) => member.kill()));
    for (const member of members) member.wipe();
    await Promise.all(members.map((member) => member.revive()));
    for (const open of [natsConnector, natsLogs])
      await (
        await poll<{ close(): Promise<void> }>(() => open({ ...options, timeout }).catch(() => undefined))
      ).close();
    await suite.expectLastingRefusal(/"replicas" is 3, but the stream \S+ has 1/);
    await suite.expectRefusal(/"replicas" is 3/);
    for (const name of ['MUSTER', 'MUSTER_LOG'])
      await poll(() =>
        manage(members, ({ streams }) => streams.update(name, { num_replicas: 3 })).catch(() => undefined),
      );
    await suite.expectRecovery();
  });

  it('tell a consumer that its group was removed, and do not make that again', async () => {
    const server = await natsServer();
    const events = await closing(jetStream({ servers: [server.url] }));
    const reading = (await events.subscribe('t', { group: 'g' })).read(1);
    await manage([server], ({ consumers }) => consumers.delete('muster-events-t', 'g'));
    await expect(reading).rejects.toThrow('the group "g" of the topic "t" was removed');
  });

  it('read 200 items of 900 KB, which is more than a server keeps for a client', { tags: 'long' }, async () => {
    const server = await natsServer();
    const suite = await FaultSuite.open(natsSubjects({ servers: [server.url], timeout: 60_000 }, 900_000));
    await suite.expectWrites(200);
    await suite.expectNothingLost(300_000);
  });
});
