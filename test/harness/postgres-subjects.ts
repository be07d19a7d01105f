import { postgresLogs, type PostgresLogsOptions } from '@muster/log/postgres';
import { postgresConnector } from '@muster/store/postgres';
import { onTestFinished } from 'vitest';
import type { ServerKind } from '../../libs/backends/test/common-faults.ts';
import type { Subjects } from '../../libs/backends/test/fault-suite.ts';
import { connectorSubject, logSubject } from '../../libs/backends/test/subjects.ts';
import { sql, startPgBouncer, startPostgres } from '@muster/rigs/postgres';
import type { TestServer } from '@muster/rigs/servers';

export const urlAt = (port: number, user = 'postgres'): string => `postgres://${user}@127.0.0.1:${port}/postgres`;

export function postgresSubjects(given: PostgresLogsOptions): Subjects {
  const options = { report: () => {}, ...given };
  return {
    postgresConnector: async () => connectorSubject(await postgresConnector(options)),
    postgresLogs: async () => logSubject(await postgresLogs(options)),
  };
}

/** A server that ends with the test. By default it answers before it flushes, and flushes as late as it can. */
export async function lazyServer(settings: readonly string[] = [], replicaOf?: TestServer): Promise<TestServer> {
  const server = await startPostgres(['synchronous_commit=off', 'wal_writer_delay=10s', ...settings], replicaOf);
  onTestFinished(() => server.stop());
  return server;
}

/** The subjects are a user who owns its schema, directly or behind PgBouncer. */
export function postgresKind(isPooled: boolean): ServerKind {
  const server = async (): Promise<TestServer> => {
    const own = await lazyServer();
    await sql(
      own,
      "set synchronous_commit = on; create user app password 'app'; grant create on database postgres to app",
    );
    if (!isPooled) return own;
    const bouncer = await startPgBouncer(own);
    onTestFinished(() => bouncer.stop());
    return { ...own, port: bouncer.port };
  };
  const onBoth = (at: TestServer, statement: (table: string) => string): Promise<unknown> =>
    sql(at, ['muster.records', 'muster.objects'].map(statement).join(';'));
  return {
    subjects: (port, timeout) => postgresSubjects({ url: urlAt(port, 'app:app'), timeout }),
    server,
    async forgetful() {
      const own = await server();
      return { ...own, revive: () => own.revive().then(() => sql(own, 'drop schema muster cascade').then(() => {})) };
    },
    async setFull(at, is) {
      if (!is) return sql(at, 'drop function no_room cascade');
      await sql(
        at,
        `create function no_room() returns trigger language plpgsql as $$ begin raise disk_full using message = 'No space left on device'; end $$`,
      );
      return onBoth(at, (table) => `create trigger no_room before insert on ${table} execute function no_room()`);
    },
    setRestricted: (at, is) =>
      onBoth(at, (table) => (is ? `revoke insert on ${table} from app` : `grant insert on ${table} to app`)),
    causes: { full: /No space left/, restricted: /permission denied for table/ },
  };
}
