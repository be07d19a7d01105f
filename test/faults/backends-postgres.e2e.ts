import { closing } from '@muster/rigs/cleanup';
import { execFileSync } from 'node:child_process';
import { chownSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { postgresLogs } from '@muster/log/postgres';
import { describe, expect, it, onTestFinished } from 'vitest';
import { commonFaults, working } from '../../libs/backends/test/common-faults.ts';
import { addressOf } from '@muster/rigs/redis-servers';
import { lacksPostgres, sql, untilWaiting } from '@muster/rigs/postgres';
import { newFolder, type TestServer } from '@muster/rigs/servers';
import { lazyServer, postgresKind, postgresSubjects, urlAt } from '../harness/postgres-subjects.ts';

const muster = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));

async function set(server: TestServer, name: string, value: string): Promise<void> {
  await sql(server, `alter system set ${name} = '${value}'`);
  await sql(server, 'select pg_reload_conf()');
  await expect.poll(() => sql(server, `show ${name}`)).toEqual([{ [name]: value }]);
}

describe.skipIf(lacksPostgres())('On PostgreSQL, a connector and a log', () => {
  commonFaults(postgresKind(false));

  it('take nothing from a replica for a fact, and lose nothing when a synchronous one is promoted', async () => {
    const primary = await lazyServer();
    const replica = await lazyServer([], primary);
    await set(primary, 'synchronous_standby_names', '*');
    const address = await addressOf(primary);
    const suite = await working(postgresSubjects({ url: urlAt(address.port), timeout: 2_000 }));
    const store = await closing(postgresLogs({ url: urlAt(address.port), timeout: 1_000, report: () => {} }));
    await sql(replica, 'select pg_wal_replay_pause()');
    await store.open('late').append([Buffer.from('x')]);
    address.leadTo(replica);
    await suite.writeDuring(() => primary.kill());
    await Promise.all([
      suite.expectLastingRefusal(/replica or read-only/),
      expect(store.open('late').end()).rejects.toMatchObject({ code: 'unavailable' }),
    ]);
    await sql(replica, 'select pg_promote()');
    await suite.expectRecovery();
    expect(await store.open('late').end()).toBe(1);
  });

  it('leave a server that has become read-only for the one that its address leads to now', async () => {
    const old = await lazyServer();
    const address = await addressOf(old);
    const suite = await working(postgresSubjects({ url: urlAt(address.port) }));
    await set(old, 'default_transaction_read_only', 'on');
    const next = await lazyServer([], old);
    await sql(next, 'select pg_promote()');
    await set(next, 'default_transaction_read_only', 'off');
    address.leadTo(next);
    await suite.expectWrites();
    await suite.expectNothingLost();
  });

  it('acknowledge nothing that a synchronous standby lacks, also if the wait for it is cancelled', async () => {
    const server = await lazyServer();
    const suite = await working(postgresSubjects({ url: server.url, timeout: 3_000 }));
    await set(server, 'synchronous_standby_names', 'away');
    // The process that decides whether commits wait learns of it a little later.
    await expect
      .poll(() =>
        sql(
          { url: `${server.url}?query_timeout=200` },
          "set synchronous_commit = on; select pg_logical_emit_message(true, '', '')",
        ).catch(String),
      )
      .toMatch(/timeout/);
    const cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";
    await sql(server, cancel);
    await untilWaiting(server, 'SyncRep', 0);
    await Promise.all([
      suite.expectRefusal(/standby|answer|time/),
      untilWaiting(server, 'SyncRep', 2).then(() => sql(server, cancel)),
    ]);
    await set(server, 'synchronous_standby_names', '');
    await suite.expectRecovery();
  });

  it('use TLS with certificates of a private authority, name what is wrong with it, and warn of a server that never flushes', async () => {
    const folder = newFolder('postgres-tls');
    onTestFinished(() => rmSync(folder, { recursive: true }));
    execFileSync(process.execPath, [muster, 'certs', join(folder, 'certs'), '--node', 'db'], { stdio: 'ignore' });
    const textOf = (name: string): string => readFileSync(join(folder, 'certs', name), 'utf8');
    const server = await lazyServer(['fsync=off']);
    // The server accepts only a key that belongs to its user.
    const [{ data_directory: data } = {}] = await sql<{ data_directory?: string }>(server, 'show data_directory');
    for (const [from, to] of [
      ['db.pem', 'server.crt'],
      ['db.key', 'server.key'],
    ] as const) {
      writeFileSync(join(data ?? '', to), textOf(from), { mode: 0o600 });
      chownSync(join(data ?? '', to), statSync(data ?? '').uid, -1);
    }
    await set(server, 'ssl', 'on');
    const [url, tls, reports] = [`${server.url}?sslmode=require`, { ca: textOf('ca.pem') }, [] as string[]];
    const address = await addressOf(server);
    const suite = await working(
      postgresSubjects({
        url: url.replace(`:${server.port}`, `:${address.port}`),
        tls,
        timeout: 2_000,
        report: (text) => reports.push(text),
      }),
    );
    expect(reports).toEqual([expect.stringContaining('fsync'), expect.stringContaining('fsync')]);
    expect(await sql(server, 'select from pg_stat_ssl where ssl')).toHaveLength(2);
    address.silence();
    await suite.expectRefusal(/answer|silent/);
    await suite.expectRecovery();
    for (const [wrong, cause] of [
      [{}, /certificate.* as tls.ca/],
      [{ ...tls, servername: 'other.test' }, /tls.servername/],
    ] as const)
      await expect(postgresLogs({ url, tls: wrong })).rejects.toThrow(cause);
    await expect(postgresLogs({ url })).rejects.toThrow('sslrootcert=FILE');
  });
});
