import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { holding, lacksPostgres, newDatabase, sql, startPostgres } from '@muster/rigs/postgres';
import type { LocalOptions, StartOptions } from 'muster';
import { Cluster } from 'muster';
import { describe, expect, it, onTestFinished } from 'vitest';
import { patient } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';

const patience = { timeout: 60_000 };
const jobs = new URL('../fixtures/jobs/actor-copies.mjs', import.meta.url);
const keys = Array.from({ length: 24 }, (_, n) => `k${n}`);

/** Starts copies one after the other. Their jobs know their names. */
async function service(server?: { readonly url: string }) {
  const [url, dir] = [await newDatabase(server ?? (await lazyServer())), mkdtempSync(join(tmpdir(), 'copies-'))];
  const said: string[] = [];
  const say = (facts: object, message: string): void => void said.push(`${message} ${JSON.stringify(facts)}`);
  const common = { spares: 0, constants: patient, logger: { info: () => undefined, warn: say, error: say } };
  const named = async (name: string, open: () => Promise<Cluster>): Promise<Cluster> => {
    process.env['COPY'] = name;
    const cluster = await open().finally(() => delete process.env['COPY']);
    onTestFinished(() => cluster.close());
    return cluster;
  };
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return {
    url,
    said,
    file: (name: string) => join(dir, name),
    start: (name: string, more: StartOptions = {}) =>
      named(name, () => Cluster.start(jobs, { ...common, database: url, ...more })),
    local: (name: string, more: Partial<LocalOptions> = {}) =>
      named(name, () => Cluster.local({ ...common, jobs, logs: { kind: 'postgres', url }, ...more })),
  };
}

const callAll = (cluster: Cluster, kind: string, handler: string): Promise<unknown[]> =>
  Promise.all(keys.map((key) => cluster.actor(kind, key).call(handler)));

async function keyAt(cluster: Cluster, kind: string, copy: string): Promise<string> {
  await expect.poll(() => callAll(cluster, kind, 'where'), patience).toContain(copy);
  return keys[(await callAll(cluster, kind, 'where')).indexOf(copy)] as string;
}

describe.skipIf(lacksPostgres())('In a deployment of copies', () => {
  it(
    'actors go to the new code with their subscribers, and an old copy that starts again takes none that it cannot read',
    { tags: 'long' },
    async () => {
      const { start } = await service();
      const a = await start('a', { plainActors: 'shared' });
      for (const kind of ['cart', 'card', 'pass']) await callAll(a, kind, 'add');
      const rooms = a.actors as Record<string, { subscribe(key: string): Promise<AsyncIterable<unknown>> }>;
      const lines = (await rooms['room']!.subscribe('lobby'))[Symbol.asyncIterator]();
      await a.actor('room', 'lobby').call('say');
      const b = await start('b', { plainActors: 'shared' });
      await expect.poll(() => b.actor('room', 'lobby').call('added'), patience).toBe('b');
      await a.actor('room', 'lobby').call('say');
      expect([(await lines.next()).value, (await lines.next()).value]).toEqual([{ message: 'a' }, { message: 'b' }]);
      await lines.return?.();
      await a.close();
      expect(await callAll(b, 'cart', 'add')).toEqual(keys.map(() => 2));

      await expect(b.actor('card', keys[0]!).call('add')).rejects.toThrow(/state\.points cannot be saved/);
      await expect(b.actor('pass', keys[0]!).call('add')).rejects.toThrow(/state\.points cannot be saved/);
      const again = await start('a', { plainActors: 'shared' });
      expect(await callAll(again, 'cart', 'add')).toEqual(keys.map(() => 3));
    },
  );
});

describe.skipIf(lacksPostgres())('An actor at another copy', () => {
  it('takes and returns streams, files and a Uint8Array', { tags: 'long' }, async () => {
    const { start } = await service();
    const [a, b] = [await start('a'), await start('b')];
    const account = a.actor('account', await keyAt(b, 'account', 'b'));
    const data = randomBytes(3_000_000);
    const given = { stream: Readable.from([data]), file: new File(['a'], 'a.txt'), bytes: Uint8Array.of(1) };
    const { stream, file, bytes } = (await account.call('echo', given)) as typeof given;
    expect([file.name, await file.text(), bytes.constructor]).toEqual(['a.txt', 'a', Uint8Array]);
    expect(data.equals(await buffer(stream))).toBe(true);
    // A reader that leaves ends the handler's turn.
    ((await account.call('echo', Readable.from([data]))) as Readable).destroy();
    expect(await account.call('where')).toBe('b');
  });
});

describe.skipIf(lacksPostgres())('Actors that wait for the database', () => {
  it('start although that has taken longer than their startMs', { tags: 'long' }, async () => {
    const { local, url } = await service();
    const a = await local('a', { nodes: 1, logs: { kind: 'postgres', url, timeout: 60_000 } });
    await a.actor('hasty', 'first').call('where');
    const release = await holding({ url }, 'lock muster.records');
    const places = callAll(a, 'hasty', 'where');
    const overdue =
      "select from pg_stat_activity where datname = current_database() and wait_event = 'relation' and now() - query_start > '4 s'";
    await expect.poll(async () => (await sql({ url }, overdue)).length, patience).toBeGreaterThan(0);
    await release();
    expect(await places).toEqual(keys.map(() => 'a'));
  });
});

describe.skipIf(lacksPostgres())('Copies that share only a database', () => {
  it('have one actor for each name, which the others use like their own', async () => {
    const { start, said, file } = await service();
    const a = await start('a');
    for (const kind of ['account', 'tally', 'memo']) await callAll(a, kind, 'add');
    await callAll(a, 'grown', 'where');
    const b = await start('b');
    expect(new Set(await callAll(b, 'grown', 'added'))).toEqual(new Set('b'));

    // Actors spread out with their state. Those that would lose it stay.
    for (const kind of ['account', 'tally', 'memo']) {
      expect(await callAll(b, kind, 'add')).toEqual(keys.map(() => 2));
      const places = await callAll(a, kind, 'where');
      expect(await callAll(b, kind, 'where')).toEqual(places);
      expect(new Set(places)).toEqual(new Set(kind === 'memo' ? 'a' : 'ab'));
    }
    expect(new Set(await callAll(b, 'novel', 'where'))).toEqual(new Set('b'));

    const key = await keyAt(a, 'account', 'b');
    const [far, near] = [a.actor('account', key), b.actor('account', key)];
    expect(await Promise.all(Array.from({ length: 50 }, () => far.call('add')))).toEqual(
      Array.from({ length: 50 }, (_, n) => n + 3),
    );
    const again = (): Promise<unknown> => far.call('add', undefined, { idempotencyKey: 'once' });
    expect([await again(), await again()]).toEqual([53, 53]);
    expect(await a.actor('account', key, { node: 'n1' }).call('where')).toBe('b');
    const large = Buffer.alloc(20_000_000, 'large');
    expect(large.equals((await far.call('echo', large)) as Buffer)).toBe(true);
    expect(await far.call('length', { big: await a.put(large) })).toBe(large.length);
    expect(await far.call('child')).toBe('a');
    await expect(far.call('fail')).rejects.toMatchObject({ code: 'job_failed', cause: { name: 'RangeError' } });

    const [rows, progress]: [unknown[], unknown[]] = [[], []];
    for await (const row of far.stream('count', 20_000, { onProgress: (value) => progress.push(value) }))
      rows.push(row);
    expect([rows, progress]).toEqual([Array.from({ length: 20_000 }, (_, n) => n), ['counting']]);
    const heard: unknown[] = [];
    for await (const row of far.stream('follow')) {
      if (heard.push(row) === 2) break;
      await near.call('add');
    }
    expect(heard).toEqual(['joined', 54]);

    // A message whose caller has left keeps its turn.
    const leaving = new AbortController();
    const held = far.call('hold', { began: file('began'), until: file('go') }, leaving).catch(() => 'left');
    await expect.poll(() => existsSync(file('began')), patience).toBe(true);
    leaving.abort();
    const next = far.call('where').then(() => existsSync(file('go')));
    expect([await held, await a.actor('tally', await keyAt(a, 'tally', 'b')).call('where')]).toEqual(['left', 'b']);
    writeFileSync(file('go'), '');
    expect(await next).toBe(true);

    // Neither coordinator sees the whole cycle.
    const [other, files] = [await keyAt(a, 'account', 'a'), { began: file('crossing'), until: file('cross') }];
    const crossed = [
      far.call('cross', { ...files, to: other }),
      b.actor('account', other).call('cross', { ...files, to: key }),
    ].map((call) => call.catch(String));
    await expect.poll(() => readFileSync(files.began, 'utf8'), patience).toHaveLength(4);
    writeFileSync(files.until, '');
    expect(await Promise.all(crossed)).toEqual(
      expect.arrayContaining([expect.stringMatching(/^[ab]$/), expect.stringMatching(/Deadlock/)]),
    );

    await far.call('remind', file('mails'));
    await expect.poll(async () => (await far.stream('follow').next(), existsSync(file('mails'))), patience).toBe(true);

    const partner = a.actor('tally', await keyAt(a, 'tally', 'a'));
    const [link, monitor] = [far.link(partner), partner.monitor()];
    await Promise.all([far.call('where'), partner.call('where')]);
    await far.delete();
    expect(await link.down).toMatchObject({ kind: 'account', reason: 'deleted' });
    expect(await monitor.down).toMatchObject({ reason: 'linked' });
    expect([readFileSync(file('mails'), 'utf8'), await near.call('add')]).toEqual(['b\n', 1]);
    // On a busy machine, the queue that this test does not use may start later than its runner expects.
    expect(said.filter((line) => !/^a queue cannot be reached .*overall timeout/.test(line))).toEqual([]);
  });

  it('hand over their actors when they close, without an error, and none to a copy that does no work', async () => {
    const { start, said, file } = await service();
    const [web, a, b] = [await start('web', { work: false }), await start('a'), await start('b')];
    const key = await keyAt(web, 'account', 'a');
    expect(new Set(await callAll(a, 'tally', 'where'))).toEqual(new Set('ab'));
    const added = await Promise.all(keys.map(() => web.queue('mails', patience).add('whoami', undefined)));
    expect(await Promise.all(added.map((job) => job.result()))).not.toContain('web');

    const held = web.actor('account', key).call('hold', { began: file('began'), until: file('go') });
    await expect.poll(() => existsSync(file('began')), patience).toBe(true);
    const waiting = b.actor('account', key).call('where');
    let [rounds, isOver] = [0, false];
    const load = (async () => {
      for (const isOn = (): boolean => !isOver; isOn();) {
        rounds += 1;
        expect(await callAll(web, 'tally', 'add')).toEqual(keys.map(() => rounds));
      }
    })();
    const closed = a.close();
    // Only the actor with the running handler waits for it.
    await expect.poll(async () => new Set(await callAll(web, 'tally', 'where')), patience).toEqual(new Set('b'));
    writeFileSync(file('go'), '');
    expect([await held, await waiting]).toEqual(['a', expect.stringMatching(/^[ab]$/)]);
    await closed;
    isOver = true;
    await load;
    expect(new Set(await callAll(web, 'account', 'where'))).toEqual(new Set('b'));
    expect([readFileSync(file('began'), 'utf8'), said]).toEqual(['a\n', []]);
  });

  it('hold the messages to each other while the database restarts', { tags: 'long' }, async () => {
    const server = await startPostgres();
    onTestFinished(() => server.stop());
    const { start } = await service(server);
    const [a] = [await start('a'), await start('b')];
    const far = a.actor('account', await keyAt(a, 'account', 'b'));
    const rows = far.stream('follow');
    await rows.next();

    await server.kill('SIGTERM');
    await expect(rows.next()).rejects.toMatchObject({ code: 'executor_lost' });
    // A stall can delay the other copy's report of the outage beyond any wait. The key covers that, but not the outage itself.
    const added = far.call('add', undefined, { idempotencyKey: 'once' });
    expect(await Promise.all([added, server.revive()])).toEqual([1, undefined]);
  });

  it.each([
    ['create', ''],
    [
      'use',
      'create table muster.relay (n bigint, version int, recipient text, at timestamptz, head bytea, body bytea)',
    ],
  ])('do not start if they may not %s the relay', { tags: 'long' }, async (_, table) => {
    const { url, start, local } = await service();
    const first = await start('a');
    await first.actor('account', 'first').call('add');
    await first.close();
    const role = `app_${crypto.randomUUID().slice(0, 8)}`;
    await sql(
      { url },
      `drop table if exists muster.relay; create role ${role} login password 'secret'; grant usage on schema muster to ${role};
      grant all on all tables in schema muster to ${role}; ${table}`,
    );
    const logs = { kind: 'postgres', url: url.replace('postgres@', `${role}:secret@`) } as const;
    const refusal = {
      code: 'bad_options',
      message: expect.stringMatching(/table relay.*permission denied/s) as unknown,
    };
    await expect(start('b', { database: logs.url })).rejects.toMatchObject(refusal);
    await expect(local('c', { logs, nodes: 1 })).rejects.toMatchObject(refusal);
  });

  it('share plain actors with Cluster.local too, unless an option keeps them apart', { tags: 'long' }, async () => {
    const { local, said, file } = await service();
    const a = await local('a', { dataDir: file('data'), plainActors: 'separate' });
    const [b, c] = [await local('b', {}), await local('c', { nodes: 1 })];
    await keyAt(a, 'account', 'c');
    // Some may still be on their way to the newest copy.
    const places = async (copy: Cluster): Promise<string> => (await callAll(copy, 'account', 'where')).join();
    await expect.poll(async () => (await places(a)) === (await places(b)), patience).toBe(true);
    for (const copy of [a, b]) expect(await callAll(copy, 'tally', 'add')).toEqual(keys.map(() => 1));
    await b.close();
    expect(await callAll(c, 'tally', 'add')).toEqual(keys.map(() => 2));
    expect(said).toEqual([]);
  });
});

it('A copy without a database refuses to leave its work to others', async () => {
  await expect(Cluster.start(jobs, { work: false })).rejects.toThrow(/work: false.*database/);
  await expect(Cluster.local({ jobs, plainActors: 'shared' })).rejects.toThrow(/plainActors.*postgres/);
});
