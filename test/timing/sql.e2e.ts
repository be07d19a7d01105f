import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { lacksPostgres, sql, startPostgres, untilWaiting } from '@muster/rigs/postgres';
import { poll, type TestServer } from '@muster/rigs/servers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';

const fixture = (name: string): string => fileURLToPath(new URL(`../fixtures/${name}`, import.meta.url));
const shards = [{ id: 0, nodes: ['a'] }];
const text = 'SELECT pg_sleep(600)';

describe.skipIf(lacksPostgres())('A statement in PostgreSQL is gone within 2 s', () => {
  let lab: Lab, server: TestServer, cluster: Cluster, address: string;
  beforeAll(async () => {
    lab = new Lab({ spares: 0 });
    server = await startPostgres(['fsync=off']);
    const env = { DATABASE: 'postgres', DATABASE_URL: server.url };
    ({ address } = await lab.node('a', { jobs: fixture('sql-jobs.mjs'), env }));
    cluster = await lab.cluster([address], { shards });
    await cluster.all('write', { text: 'SELECT 1' });
  });
  afterAll(() => lab.close().finally(() => server.stop()));

  const start = (options: object): Promise<unknown> =>
    cluster.scatter('announced', { text }, options).toArray().catch(String);

  async function expectGoneAfter(end: () => unknown): Promise<void> {
    await untilWaiting(server, 'PgSleep');
    await end();
    const began = performance.now();
    const busy = "SELECT FROM pg_stat_activity WHERE application_name = 'muster/sql' AND state <> 'idle'";
    await poll(async () => (await sql(server, busy)).length === 0 || undefined);
    expect(performance.now() - began).toBeLessThan(2_000);
  }

  it('after a cancel', async () => {
    const caller = new AbortController();
    void start({ signal: caller.signal });
    await expectGoneAfter(() => caller.abort());
  });

  it('after a timeout', async () => {
    const ended = start({ timeout: 3_000 });
    await expectGoneAfter(() => ended);
  });

  it('after its executor was killed', async () => {
    const pid = await new Promise<number>((onProgress) => void start({ onProgress, retry: { executor_lost: 0 } }));
    await expectGoneAfter(() => process.kill(pid, 'SIGKILL'));
  });

  it('after its service was killed', async () => {
    const env = { ...lab.env, STATEMENT: text, OPTIONS: JSON.stringify(lab.options([address], { shards })) };
    const service = spawn(process.execPath, [fixture('sql-service.mjs')], { env, stdio: 'inherit' });
    await expectGoneAfter(() => service.kill('SIGKILL'));
  });
});
