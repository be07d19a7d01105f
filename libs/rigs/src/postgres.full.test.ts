import { describe, expect, it, onTestFinished } from 'vitest';
import { lacksPgBouncer, newDatabase, sql, startPgBouncer, startPostgres } from './postgres.ts';

describe.skipIf(lacksPgBouncer())('PostgreSQL for tests', () => {
  it('keeps what was committed through PgBouncer when it is killed and when it is stopped', async () => {
    const server = await startPostgres();
    onTestFinished(() => server.stop());
    const bouncer = await startPgBouncer(server);
    onTestFinished(() => bouncer.stop());
    const url = await newDatabase(bouncer);
    await sql({ url }, 'create table kept as select 7 as n');
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await server.kill(signal);
      await expect(sql(server, 'select 1')).rejects.toThrow('ECONNREFUSED');
      await server.revive();
      expect(await sql({ url }, 'select n from kept')).toEqual([{ n: 7 }]);
    }
  }, 60_000);
});
