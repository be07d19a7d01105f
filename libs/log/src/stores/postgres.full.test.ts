import { closing } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { PostgresConnection } from '@muster/backends/postgres';
import { addressOf } from '@muster/rigs/redis-servers';
import { holdPort } from '@muster/rigs/held-port';
import { FaultyProxy, virtualClock } from '@muster/base/testing';
import { holding, lacksPgBouncer, sql, startPgBouncer, startPostgres, untilWaiting } from '@muster/rigs/postgres';
import { openSockets, type TestServer } from '@muster/rigs/servers';
import type { LogError } from '../errors.ts';
import type { Log, LogStore } from '../log.ts';
import { bundledSuite, sharesSlowLink } from '../../test/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { survivesCuts } from '../../test/survives-cuts.ts';
import { postgresLogs, type PostgresLogsOptions } from './postgres.ts';

const one = [Buffer.from('x')];
const at = (port: number, user = 'postgres'): string => `postgres://${user}@127.0.0.1:${port}/postgres`;

async function opened(options: PostgresLogsOptions): Promise<LogStore> {
  return closing(postgresLogs({ report: () => {}, ...options }));
}

async function positionsOf(log: Log): Promise<number[]> {
  const positions: number[] = [];
  for await (const { position } of log.read()) positions.push(position);
  return positions;
}

describe.skipIf(lacksPgBouncer())('On a real PostgreSQL', () => {
  let server: TestServer;
  let bouncer: TestServer;
  let url: string;
  let places = 0;
  const newSchema = (): string => `s${(places += 1)}`;
  beforeAll(async () => {
    // Defaults that the store must not rely on.
    const defaults = ['default_transaction_isolation=repeatable read', 'synchronous_commit=off', 'bytea_output=escape'];
    server = await startPostgres([...defaults, 'standard_conforming_strings=off']);
    bouncer = await startPgBouncer(server, ['default_pool_size=3']);
    url = server.url;
  });
  afterAll(() => Promise.all([bouncer.stop(), server.stop()]));

  logSuite({ describe, it }, 'postgresLogs behind PgBouncer', {
    open: () => postgresLogs({ url: bouncer.url, schema: newSchema() }),
    again: () => postgresLogs({ url, schema: `s${places}` }),
    seeds: [1, 2],
  });
  bundledSuite({ describe, it }, 'postgresLogs', {
    open: () => postgresLogs({ url: bouncer.url, schema: newSchema() }),
  });

  it("tells the followers of one of Muster's own logs of each other's appends, and polls again for a writer that tells nobody", async () => {
    const [schema, clock] = [newSchema(), virtualClock()];
    const [positions, ending] = [[] as number[], new AbortController()];
    onTestFinished(() => ending.abort());
    const follow = async (log: Log, seen: number[]): Promise<void> => {
      for await (const { position } of log.follow({ signal: ending.signal })) seen.push(position);
    };
    const [mine, telling, silent] = [{ clock }, {}, {}].map(async (own) =>
      (await opened({ url, schema, ...own })).open('/owner/a'),
    );
    void follow(await mine!, positions).catch(() => {});
    void follow(await telling!, []).catch(() => {});
    const listeners = `select from pg_stat_activity where query like '%listen "records.${schema}"' and state = 'idle'`;
    await vi.waitFor(async () => expect(await sql(server, listeners)).toHaveLength(2), 30_000);
    for (const count of [1, 2]) {
      await (await telling!).append(one);
      await vi.waitFor(() => expect(positions).toHaveLength(count), 30_000);
    }
    await (await silent!).append(one);
    await vi.waitFor(() => (clock.advance(250), expect(positions).toEqual([1, 2, 3])), 30_000);
  });

  it('renews leases on one more connection while the others wait, and hundreds of requests behind them', async () => {
    const store = await opened({ url: `${url}?application_name=leases`, schema: 'leases', timeout: 60_000 });
    await sql(
      server,
      `create function leases.slow() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock_shared(2); return new; end';
      create trigger slow before insert on leases.records for each row when (get_byte(new.log, 0) <> 47) execute function leases.slow()`,
    );
    const release = await holding(server, 'select pg_advisory_xact_lock(2)');
    const work = Promise.all(Array.from({ length: 200 }, (_, n) => store.open(`a/${n}`).append(one, { after: 0 })));
    await untilWaiting(server, 'advisory', 4);
    const renew = async (log: Log): Promise<number[]> => {
      await log.append(one, { after: 0 });
      await expect(log.append(one, { after: 0 })).rejects.toMatchObject({ code: 'conflict' });
      await log.append(one, { after: await log.end() });
      await log.trim(1);
      return positionsOf(log);
    };
    const leases = ['/copies', '/owner/a', '/owner/b'].map((name) => store.open(name));
    expect(await Promise.all(leases.map(renew))).toEqual([[2], [2], [2]]);
    expect(await sql(server, "select from pg_stat_activity where application_name = 'leases'")).toHaveLength(5);
    await release();
    await work;
  });

  it('renews no lease from when its other connections have had no answer for the timeout, until they get one', async () => {
    let isDeaf = false;
    const isWork = (bytes: Buffer): boolean => bytes.includes('select') && !bytes.includes(btoa('/copies'));
    // While it is deaf, it passes on no statements but those of the lease.
    const proxy = createServer((near) => {
      const far = connect(server.port, '127.0.0.1').on('error', () => {});
      far.pipe(near.on('error', () => {}).on('close', () => far.destroy()));
      near.on('data', (bytes) => (isDeaf && isWork(bytes)) || far.write(bytes));
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const store = await opened({ url: at((proxy.address() as AddressInfo).port), schema: 'stalled', timeout: 1_500 });
    const lease = store.open('/copies');
    await lease.append(one, { after: 0 });
    isDeaf = true;
    await expect(store.open('a').end()).rejects.toMatchObject({ code: 'unavailable' });
    // The connection's timeout begins a little later than that of the call.
    let end = 1;
    const renew = async (): Promise<number> => (end = await lease.append(one, { after: end }));
    await vi.waitFor(() => expect(renew()).rejects.toMatchObject({ code: 'unavailable' }));
    expect(await lease.end()).toBe(end);
    isDeaf = false;
    expect(await lease.append(one, { after: end })).toBe(end + 1);
  });

  it('lets followers catch up over a slow link, and appends meanwhile', async () => {
    const open = (port: number): Promise<LogStore> => postgresLogs({ url: at(port), schema: 'slow', timeout: 3_000 });
    expect(await sharesSlowLink(server.port, open)).toBe('xxxx');
  });

  it('appends once and in order while connections are cut', async () => {
    const proxy = new FaultyProxy(() => server.port);
    onTestFinished(() => proxy.stop());
    await expect(survivesCuts(await opened({ url: at(await proxy.start()) }), proxy)).resolves.toBeUndefined();
  });

  it('has flushed an append before it answers, although the server by default does not', async () => {
    const log = (await opened({ url, schema: 'flushed' })).open('a');
    for (let n = 0; n < 5; n += 1) {
      const [before] = await sql(server, 'select pg_current_wal_insert_lsn() as lsn');
      await log.append(one);
      expect(await sql(server, 'select pg_current_wal_flush_lsn() > $1 as is', [before?.['lsn']])).toEqual([
        { is: true },
      ]);
    }
  });

  it('needs one round trip for an append, and updates no row', async () => {
    const store = await opened({ url, schema: 'counted' });
    await sql(server, 'create rule fixed as on update to counted.records do instead select 1 / 0');
    const log = store.open('a');
    await log.append(one, { after: 0 });
    const spy = vi.spyOn(PostgresConnection.prototype, 'query');
    onTestFinished(() => spy.mockRestore());
    await log.append(one, { after: 1 });
    expect(spy).toHaveBeenCalledOnce();
  });

  describe('with appends of many logs at once', () => {
    const names = Array.from({ length: 20 }, (_, n) => `log ${n}`);
    const allStored = names.map(() => 1);

    async function crowded(options: Partial<PostgresLogsOptions> = {}) {
      const schema = newSchema();
      const reports: string[] = [];
      const store = await opened({ url, schema, report: (text) => reports.push(text), ...options });
      const outcomeOf = (name: string, values = one, after = 0): Promise<unknown> =>
        store
          .open(name)
          .append(values, { after })
          .catch(({ code }: LogError) => code);
      return {
        store,
        schema,
        reports,
        outcomeOf,
        neighbours: () => Promise.all(names.map((name) => outcomeOf(name))),
        transactions: async () => (await sql(server, `select distinct xmin::text from ${schema}.records`)).length,
      };
    }

    it('stores them in one transaction, whatever their names are', async () => {
      const { outcomeOf, transactions, store } = await crowded();
      const odd = ['"a,b"', "{'\\}", '\ud800', 'x'.repeat(200), 'null'];
      expect(await Promise.all(odd.map((name) => outcomeOf(name)))).toEqual([1, 1, 1, 1, 1]);
      expect(await transactions()).toBe(1);
      expect((await store.list?.(''))?.toSorted()).toEqual(odd.toSorted());
    });

    it('refuses only those whose logs end elsewhere', async () => {
      const { outcomeOf, neighbours } = await crowded();
      const all = [outcomeOf('ahead', one, 7), outcomeOf('twice'), neighbours(), outcomeOf('twice', [...one, ...one])];
      const [ahead, first, others, second] = await Promise.all(all);
      expect([ahead, others]).toEqual(['conflict', allStored]);
      expect([first, second].filter((outcome) => outcome === 'conflict')).toHaveLength(1);
    });

    it.each([
      ['check_violation', 'unavailable'],
      ['insufficient_privilege', 'unavailable'],
      ['disk_full', 'full'],
    ])('fails only the one for which the server says %s', async (condition, code) => {
      const { outcomeOf, neighbours, schema } = await crowded();
      await sql(
        server,
        `create function ${schema}.fail() returns trigger language plpgsql as 'begin raise ${condition}; end';
        create trigger fail before insert on ${schema}.records for each row when (new.log = 'bad') execute function ${schema}.fail()`,
      );
      expect(await Promise.all([outcomeOf('bad'), neighbours()])).toEqual([code, allStored]);
    });

    it('sends a huge one alone, and reads its end beside the others', async () => {
      const { outcomeOf, neighbours, transactions, store } = await crowded();
      const all = [outcomeOf('huge', [Buffer.alloc(900_000), ...one]), outcomeOf('more', [Buffer.alloc(2e6)])];
      expect(await Promise.all([...all, neighbours()])).toEqual([2, 'too_large', allStored]);
      expect(await transactions()).toBe(2);
      const spy = vi.spyOn(PostgresConnection.prototype, 'query');
      onTestFinished(() => spy.mockRestore());
      const ends = ['none', 'huge', ...names].map((name) => store.open(name).end());
      expect(await Promise.all(ends)).toEqual([0, 2, ...allStored]);
      expect(spy).toHaveBeenCalledTimes(2);
    });

    it.each([
      ['its log', (table: string) => `select pg_advisory_xact_lock(hashtextextended('${table}' || '6c', 0))`],
      ['its newest row', (table: string) => `select from ${table} for update`],
    ])('stores the others while one waits for a lock on %s, and reports no outage', async (_, lockOf) => {
      const { outcomeOf, neighbours, schema, reports } = await crowded({ timeout: 60_000 });
      await outcomeOf('l');
      const release = await holding(server, lockOf(`"${schema}".records`));
      const locked = outcomeOf('l', one, 1);
      expect(await neighbours()).toEqual(allStored);
      expect(await Promise.race([locked, Promise.resolve('waits')])).toBe('waits');
      await release();
      expect([await locked, reports]).toEqual([2, []]);
    });

    /** Passes on statements. From the first insert on, it drops all answers, until `recover`. */
    async function losingAnswers(): Promise<{ url: string; recover: () => void }> {
      const muted = new Set<Socket>();
      let state: 'well' | 'losing' | 'recovered' = 'well';
      const proxy = createServer((near) => {
        const far = connect(server.port, '127.0.0.1').on('error', () => {});
        near.on('error', () => {}).on('close', () => far.destroy());
        near.on('data', (bytes) => {
          if (state === 'well' && bytes.includes('insert into')) state = 'losing';
          far.write(bytes);
        });
        far.on('data', (bytes) => (state === 'losing' ? muted.add(near) : near.write(bytes)));
      });
      await once(proxy.listen(0, '127.0.0.1'), 'listening');
      onTestFinished(() => void proxy.close());
      const recover = (): void => {
        state = 'recovered';
        for (const socket of muted) socket.destroy();
      };
      return { url: at((proxy.address() as AddressInfo).port), recover };
    }

    it('finds out for each whether it was stored, if the answer is lost', async () => {
      const proxy = await losingAnswers();
      const { outcomeOf, neighbours, transactions } = await crowded({ url: proxy.url });
      const all = Promise.all([outcomeOf('ahead', one, 7), neighbours()]);
      await expect.poll(transactions).toBe(1);
      proxy.recover();
      expect(await all).toEqual(['conflict', allStored]);
      expect(await transactions()).toBe(1);
    });

    it('leaves the outcome of each unknown, if no answer comes any more', async () => {
      const proxy = await losingAnswers();
      const { outcomeOf, neighbours, transactions } = await crowded({ url: proxy.url, timeout: 1_500 });
      const outcomes = await Promise.all([outcomeOf('ahead', one, 7), neighbours()]);
      expect(new Set(outcomes.flat())).toEqual(new Set(['unavailable']));
      expect(await transactions()).toBe(1);
      proxy.recover();
    });
  });

  it('lets one of two writers win whose appends overlap and end at different positions', async () => {
    const store = await opened({ url, schema: 'overlap' });
    await sql(
      server,
      `create function overlap.slow() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock_shared(1); return new; end';
      create trigger slow before insert on overlap.records for each row execute function overlap.slow()`,
    );
    const release = await holding(server, 'select pg_advisory_xact_lock(1)');
    const both = Promise.allSettled(
      [one, [...one, ...one]].map((values) => store.open('a').append(values, { after: 0 })),
    );
    await untilWaiting(server, 'advisory', 2);
    await release();
    expect((await both).map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it('reads, lists and trims more rows than one statement takes', async () => {
    const store = await opened({ url, schema: 'many' });
    await store.open('a').append(one);
    // Copies of the record, each at its position.
    await sql(
      server,
      `insert into many.records select log, n, id, id, overlay(record placing int8send(n) from 14)
        from many.records, generate_series(2::bigint, 4500) as n;
      insert into many.records select n::text::bytea, 1, id, null, record from many.records, generate_series(1, 4000) as n where last = 1`,
    );
    expect(await store.list?.('')).toHaveLength(4_001);
    expect(await positionsOf(store.open('a'))).toHaveLength(4_500);
    await store.open('a').trim(4_498);
    expect(await positionsOf(store.open('a'))).toEqual([4_499, 4_500]);
  });

  it('creates its table once when several open it at the same time', async () => {
    const stores = await Promise.all([1, 2, 3, 4, 5, 6].map(() => opened({ url, schema: 'race' })));
    expect((await Promise.all(stores.map((store) => store.open('a').append(one)))).sort((a, b) => a - b)).toEqual([
      1, 2, 3, 4, 5, 6,
    ]);
  });

  it('tells a user who may create nothing what to have run, and works with the documented permissions then', async () => {
    await sql(server, "create user narrow password 's3cret'");
    const options = { url: at(server.port, 'narrow:s3cret'), schema: 'narrow' };
    const detail = await postgresLogs(options).then(String, (error: { detail: string }) => error.detail);
    expect(detail).toMatch(/records is missing, and .* permission denied/);
    await sql(server, detail.slice(detail.indexOf('create schema')));
    await sql(
      server,
      'grant usage on schema narrow to narrow; grant select, insert, update, delete on narrow.records to narrow',
    );
    const store = await opened(options);
    for (const _ of [1, 2]) await store.open('a').append(one);
    await store.open('a').trim(1);
    expect(await positionsOf(store.open('a'))).toEqual([2]);
    await store.remove('a');
  });

  it('names what is wrong with an address, and never its password', async () => {
    using held = await holdPort();
    await sql(server, "create user ann password 'right'");
    for (const [wrong, cause] of [
      [at(server.port, 'ann:s3cret'), /password authentication failed/],
      [at(held.port, 'ann:s3cret'), /ECONNREFUSED/],
      [`${at(server.port, 'postgres:s3cret')}x`, /database "postgresx" does not exist/],
      [`${at(server.port, 'ann:s3cret')}?ssl=true`, /has no TLS/],
      [at(server.port, 'ann:s3cret').replace('postgres:', 'mysql:'), /url must be/],
      [at(server.port, 'ann:12/s3cret'), /url must be/],
    ] as const) {
      const error = inspect(await postgresLogs({ url: wrong }).catch((thrown: unknown) => thrown), { depth: 9 });
      expect(error).toMatch(cause);
      expect(error).not.toContain('s3cret');
    }
    await expect(postgresLogs({} as never)).rejects.toThrow('need url');
    await expect(postgresLogs({ url, schema: 'a"b' })).rejects.toThrow('schema must be');
  });

  it('goes on when the server has ended its idle connections, and keeps no process alive', async () => {
    const reports: string[] = [];
    const own = `${url}?application_name=idle`;
    const log = (await opened({ url: own, report: (text) => reports.push(text) })).open('idle');
    await log.append(one);
    await sql(server, "select pg_terminate_backend(pid, 20000) from pg_stat_activity where application_name = 'idle'");
    expect(await log.append(one)).toBe(2);
    expect(reports).toEqual([]);
    await expect.poll(() => openSockets(server)).toBe(0);
  });

  it('lets a follower go on after its connections have fallen silent', async () => {
    const address = await addressOf(server);
    const writer = (await opened({ url })).open('silent');
    const reader = (await opened({ url: at(address.port), timeout: 1_500 })).open('silent');
    const follower = reader.follow()[Symbol.asyncIterator]();
    await writer.append(one);
    await follower.next();
    address.silence();
    await writer.append(one);
    expect((await follower.next()).value).toMatchObject({ position: 2 });
  });

  it('leaves no statement waiting on the server when it gives up', async () => {
    for (const port of [server.port, bouncer.port]) {
      await opened({ url, schema: 'locked' });
      const log = (await opened({ url: at(port), schema: 'locked', timeout: 1_500 })).open('a');
      const release = await holding(server, 'lock locked.records');
      await expect(log.append(one, { after: 0 })).rejects.toMatchObject({ code: 'unavailable' });
      await untilWaiting(server, 'relation', 0);
      await release();
      expect(await log.end()).toBe(0);
    }
  });
});
