import { closing } from '@muster/rigs/cleanup';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Connector } from '../connector.ts';
import { connectorSuite, FaultyProxy } from '../testing/index.ts';
import { setAfterLateEviction } from '../../test/late-eviction.ts';
import { pattern } from '../testing/pattern.ts';
import { lacksPgBouncer, sql, startPgBouncer, startPostgres } from '@muster/rigs/postgres';
import { quickClock } from '../../test/quick-clock.ts';
import { openSockets, type TestServer } from '@muster/rigs/servers';
import { postgresConnector } from './postgres.ts';

const at = (port: number): string => `postgres://postgres@127.0.0.1:${port}/postgres`;

describe.skipIf(lacksPgBouncer())('On a real PostgreSQL', () => {
  let server: TestServer;
  let bouncer: TestServer;
  let places = 0;
  const proxy = new FaultyProxy(() => bouncer.port);
  const newSchema = (): string => `s${(places += 1)}`;

  beforeAll(async () => {
    // Defaults that the connector must not rely on.
    server = await startPostgres([
      'default_transaction_isolation=serializable',
      'synchronous_commit=off',
      'bytea_output=escape',
    ]);
    bouncer = await startPgBouncer(server, ['default_pool_size=3']);
  });
  afterAll(() => Promise.all([proxy.stop(), bouncer.stop(), server.stop()]));

  connectorSuite({ describe, it }, 'postgresConnector behind PgBouncer', {
    open: () => postgresConnector({ url: bouncer.url, schema: newSchema() }),
    count: async (connector) =>
      (await sql(server, `select from ${connector.config()['schema'] as string}.objects`)).length,
    seeds: [1, 2],
    batch: 300,
    faults: {
      async open(report) {
        await (await postgresConnector({ url: server.url, schema: newSchema() })).close();
        return postgresConnector({
          url: at(await proxy.start()),
          schema: `s${places}`,
          timeout: 1_000,
          report,
          clock: quickClock,
        });
      },
      faults: { ...proxy.faults, 'is killed': { begin: () => server.kill(), end: () => server.revive() } },
    },
  });

  it('has flushed an object before it answers, although the server by default does not', async () => {
    const connector = await closing(postgresConnector({ url: server.url }));
    for (let n = 0; n < 5; n += 1) {
      const [before] = await sql(server, 'select pg_current_wal_insert_lsn() as lsn');
      await connector.put(pattern(10));
      expect(await sql(server, 'select pg_current_wal_flush_lsn() > $1 as is', [before?.['lsn']])).toEqual([
        { is: true },
      ]);
    }
    await expect.poll(() => openSockets(server)).toBe(0);
  });

  it('keeps an object although a silent connection delivers an earlier eviction late', async () => {
    const open = (port: number): Promise<Connector> =>
      postgresConnector({ url: at(port), timeout: 3_000, report: () => {} });
    expect(await setAfterLateEviction(server.port, open)).toBe('new');
  });
});
