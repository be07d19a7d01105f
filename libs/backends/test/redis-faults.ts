import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import type { RedisOptions } from '../src/redis/options.ts';
import { slotOf } from '../src/redis/slot.ts';
import { commonFaults, working } from './common-faults.ts';
import { FaultSuite, type Subjects } from './fault-suite.ts';
import {
  addressOf,
  command,
  documented,
  untilCopied,
  untilSays,
  userFor,
  type RedisLab,
} from '@muster/rigs/redis-servers';
import { poll, type TestServer } from '@muster/rigs/servers';

/** The three features, by the names of their functions. `size`: bytes of each item. */
export type RedisSubjects = (options: RedisOptions, size?: number) => Subjects;

/** Faults of one server, which take little time. */
export function quickRedisFaults(lab: RedisLab, subjects: RedisSubjects): void {
  commonFaults({
    subjects: (port, timeout) => subjects({ url: `redis://127.0.0.1:${port}`, timeout }),
    server: () => lab.server(),
    async forgetful() {
      const server = await lab.server();
      const dir = String(Object.values(await command<object>(server, 'CONFIG', 'GET', 'dir')).at(-1));
      const revive = (): Promise<void> => {
        for (const name of ['appendonlydir', 'appendonly.aof'])
          rmSync(join(dir, name), { recursive: true, force: true });
        return server.revive();
      };
      return { ...server, revive };
    },
    setFull: (server, is) => command(server, 'CONFIG', 'SET', 'maxmemory', Number(is)),
    setRestricted: (server, is) => command(server, 'ACL', 'SETUSER', 'default', is ? '-@write' : '+@all'),
    causes: { full: /OOM.*maxmemory/, restricted: /permissions that/ },
  });

  it('work with exactly the documented permissions, and name one that is missing', async () => {
    const server = await lab.server();
    const needs = { redisConnector: 'set', redisLogs: 'publish', redisStreams: 'xinfo' };
    const steps = Object.entries(needs).map(async ([name, needed]) => {
      const all = subjects({ url: await userFor(server, [name, 'database']), database: 2 });
      const suite = await working(Object.fromEntries(Object.entries(all).filter(([each]) => each === name)));
      await command(server, 'ACL', 'SETUSER', name, `-${needed}`);
      await suite.expectRefusal(new RegExp(`\\b${needed}\\b.*permissions that`, 'i'));
    });
    await Promise.all(steps);
  });

  it('name a wrong password as the cause, and never show it', async () => {
    const url = (await userFor(await lab.server(), ['redisLogs'])).replace('s3cret', 'wr0ng');
    for (const open of Object.values(subjects({ url }))) {
      const error = await open().catch((failure: unknown) => failure);
      expect(String(error)).toContain('WRONGPASS');
      expect(inspect(error, { depth: 9 })).not.toContain('wr0ng');
    }
  });

  it('acknowledge nothing while a replica is missing, say so, and can still be read', async () => {
    const server = await lab.server();
    const { redisStreams, ...others } = subjects({ url: server.url, replicas: 1, timeout: 2_000 });
    const suite = await FaultSuite.open(others);
    await Promise.all([
      expect(redisStreams?.()).rejects.toThrow(/0 of 1 replicas/),
      suite.expectRefusal(/0 of 1 replicas/),
      suite.expectNothingLost(),
    ]);
  });

  it('name a server that demands more replicas than it has', async () => {
    const server = await lab.server();
    const suite = await working(subjects({ url: server.url, timeout: 2_000 }));
    await command(server, 'CONFIG', 'SET', 'min-replicas-to-write', 1);
    const sparesScripts = (await command(server, 'INFO', 'server')).includes('redis_version:6.');
    await (sparesScripts ? suite.only('redisConnector') : suite).expectRefusal(/NOREPLICAS/);
    await command(server, 'CONFIG', 'SET', 'min-replicas-to-write', 0);
    await suite.expectRecovery();
  });

  it('read large items in answers that the server can hold', async () => {
    const server = await lab.server('appendfsync no', 'client-output-buffer-limit normal 16mb 0 0');
    const suite = (await FaultSuite.open(subjects({ url: server.url }, 900_000))).only('redisLogs', 'redisStreams');
    await suite.expectWrites(30);
    await suite.expectNothingLost();
  });
}

/** Faults of several servers. */
export function slowRedisFaults(lab: RedisLab, subjects: RedisSubjects): void {
  const safe = { replicas: 1, timeout: 2_000 };

  it('follow a failover by REPLICAOF, in which the old primary keeps its connections', async () => {
    const [old, next] = (await lab.replicated(1)) as [TestServer, TestServer];
    const address = await addressOf(old);
    const suite = await working(subjects({ url: address.url, ...safe }));
    await suite.writeDuring(async () => {
      await command(next, 'REPLICAOF', 'NO', 'ONE');
      address.leadTo(next);
      await command(old, 'REPLICAOF', '127.0.0.1', next.port);
    });
    await suite.expectRecovery();
  });

  it('follow the same failover without `replicas`', async () => {
    const [old, next] = await Promise.all([lab.server(), lab.server()]);
    const address = await addressOf(old);
    const suite = await working(subjects({ url: address.url }));
    address.leadTo(next);
    await command(old, 'REPLICAOF', '127.0.0.1', next.port);
    suite.forget();
    await suite.expectRecovery();
  });

  it('acknowledge no repeated write that the replica lacks', async () => {
    const primary = await lab.server();
    const line = await addressOf(primary);
    const replica = await lab.server(`replicaof 127.0.0.1 ${line.port}`);
    await untilSays(primary, /state=online/, 'INFO', 'replication');
    await untilCopied(primary, [replica]);
    const suite = await working(subjects({ url: primary.url, ...safe }));
    line.silence();
    const refused = suite.expectRefusal(/./);
    await untilSays(primary, /blocked_clients:[34]/, 'INFO', 'clients');
    await command(primary, 'CLIENT', 'KILL', 'TYPE', 'normal');
    await refused;
    await suite.expectRefusal(/0 of 1 replicas/);
  });

  it('follow the sentinels when the machine of the primary is lost', async () => {
    const [primary, ...replicas] = await lab.replicated(2);
    const [sentinel, mute] = await Promise.all([lab.sentinel(primary, 2), lab.server()]);
    await mute.freeze();
    const addresses = [mute.url, await userFor(sentinel, ['sentinel'])];
    for (const server of [primary, ...replicas]) await allowAll(server, 'replicas');
    const suite = await working(subjects({ sentinel: { name: 'main', addresses }, ...login, ...safe }));
    await suite.writeDuring(async () => {
      await primary.freeze();
      await untilSays(
        sentinel,
        new RegExp(`^\\[(?!.*"${primary.port}")`),
        'SENTINEL',
        'GET-MASTER-ADDR-BY-NAME',
        'main',
      );
    });
    await suite.expectRecovery();
    await primary.kill();
  });

  it('name the refusal of a sentinel that keeps them from finding the next primary', async () => {
    const primary = await lab.server();
    const sentinel = await lab.sentinel(primary, 0);
    const addresses = [await userFor(sentinel, ['sentinel'])];
    const suite = await working(subjects({ sentinel: { name: 'main', addresses }, timeout: 2_000 }));
    await command(sentinel, 'ACL', 'SETUSER', 'sentinel', '-@all');
    await primary.kill();
    await suite.expectLastingRefusal(/NOPERM/);
  });

  it('lose nothing in a failover on command, in which the other replica goes on confirming', async () => {
    const [primary] = await lab.replicated(2);
    const sentinel = await lab.sentinel(primary, 2);
    const suite = await working(subjects({ sentinel: { name: 'main', addresses: [sentinel.url] }, ...safe }));
    await suite.writeDuring(async () => {
      await untilSays(sentinel, /OK/, 'SENTINEL', 'FAILOVER', 'main');
      const another = new RegExp(`^\\[(?!.*"${primary.port}")`);
      await untilSays(sentinel, another, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main');
    });
    await suite.expectRecovery();
  });

  it('refuse, by name, options that do not fit the servers', async () => {
    const [[member], single] = await Promise.all([lab.cluster(), lab.server()]);
    const sentinel = await lab.sentinel(single, 0);
    const cases: [RedisOptions, RegExp][] = [
      [{ url: member.url }, /use the option cluster/],
      [{ url: sentinel.url }, /use the option sentinel/],
      [{ cluster: [single.url] }, /use the option url/],
      [{ sentinel: { name: 'main', addresses: [single.url] } }, /no sentinel/],
      [{ sentinel: { name: 'other', addresses: [sentinel.url] } }, /check sentinel.name/],
      [{ cluster: [member.url], database: 1 }, /only database 0/],
    ];
    for (const [options, cause] of cases)
      for (const open of Object.values(subjects(options))) await expect(open()).rejects.toThrow(cause);
  });

  it('go on in a cluster while their slots move, a member restarts, and a replica takes over', async () => {
    const [a, b, replica] = (await lab.cluster(1)) as [TestServer, TestServer, TestServer];
    for (const server of [a, b, replica]) await allowAll(server, 'cluster');
    const suite = await working(subjects({ cluster: [b.url], timeout: 2_000, ...login }));
    const slots = ['muster:log:faults', 'muster:{faults}'].map(slotOf);
    await suite.writeDuring(async () => {
      for (const slot of slots) await (slot < 8_192 ? move(slot, a, b).then(() => move(slot, b, a)) : move(slot, b, a));
    });
    await suite.expectRecovery();
    await b.kill();
    await b.revive();
    await untilSays(b, /cluster_state:ok/, 'CLUSTER', 'INFO');
    await allowAll(b, 'cluster');
    await suite.expectRecovery();
    // Without `replicas`, only what the replica has is safe.
    await command(a, 'PUBLISH', 'mark', '');
    const [, offset] = /master_repl_offset:(\d+)/.exec(await command(a, 'INFO', 'replication')) ?? [];
    await poll(
      async () =>
        Number(/master_repl_offset:(\d+)/.exec(await command(replica, 'INFO', 'replication'))?.[1]) >= Number(offset) ||
        undefined,
    );
    await a.freeze();
    await command(replica, 'CLUSTER', 'FAILOVER', 'TAKEOVER');
    await suite.expectRecovery();
    await a.kill();
  });
}

const login = { username: 'all', password: 's3cret' };

/** Creates the user of `login`, with what the three features need together. */
async function allowAll(server: TestServer, option: string): Promise<void> {
  const permissions = documented(['redisConnector', 'redisLogs', 'redisStreams', option]);
  await command(server, 'ACL', 'SETUSER', login.username, 'resetchannels', 'on', `>${login.password}`, ...permissions);
}

/** Moves a slot key by key, as `redis-cli --cluster reshard` does. */
async function move(slot: number, from: TestServer, to: TestServer): Promise<void> {
  const [source, target] = await Promise.all([command(from, 'CLUSTER', 'MYID'), command(to, 'CLUSTER', 'MYID')]);
  await command(to, 'CLUSTER', 'SETSLOT', slot, 'IMPORTING', source);
  await command(from, 'CLUSTER', 'SETSLOT', slot, 'MIGRATING', target);
  for (const key of await command<string[]>(from, 'CLUSTER', 'GETKEYSINSLOT', slot, 1_000))
    await command(from, 'MIGRATE', '127.0.0.1', to.port, key, 0, 10_000);
  for (const server of [to, from]) await command(server, 'CLUSTER', 'SETSLOT', slot, 'NODE', target);
}
