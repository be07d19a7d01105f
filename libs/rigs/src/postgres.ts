import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { processes } from '@muster/base/processes';
import { giveToPostgres, postgresProgram as find } from '@muster/base/testing';
import pg from 'pg';
import { freePort, lacks, newFolder, poll, start, stateOf, type TestServer } from './servers.ts';

export const lacksPostgres = (): boolean => lacks(find('postgres'), 'apt-get install postgresql');
export const lacksPgBouncer = (): boolean => lacksPostgres() || lacks(find('pgbouncer'), 'apt-get install pgbouncer');

/** Whether PostgreSQL was built without the collations of ICU, as version 14 of conda-forge is. */
export const lacksIcu = (): boolean =>
  !existsSync(find('postgres')) || !readFileSync(find('postgres')).includes('ucol_open');

/** Runs SQL over a connection of its own, and returns the rows. */
export async function sql<T extends object = Record<string, unknown>>(
  { url }: { readonly url: string },
  text: string,
  values?: unknown[],
): Promise<T[]> {
  const client = new pg.Client(url).on('error', () => {});
  await client.connect();
  return (await client.query<T>(text, values).finally(() => client.end())).rows;
}

/** Creates an empty database, and returns its address. That is far cheaper than another server. */
export async function newDatabase(server: { readonly url: string }): Promise<string> {
  const name = `test_${crypto.randomUUID().slice(0, 8)}`;
  // PostgreSQL 14 always copies files, and has no word for it.
  const is14 = (await sql(server, "select where current_setting('server_version') like '14.%'")).length > 0;
  await sql(server, `create database ${name} ${is14 ? '' : 'strategy file_copy'}`);
  return server.url.replace(/\w+$/, name);
}

/** Waits until so many statements wait for this, such as `advisory`, `relation` or `SyncRep`. */
export async function untilWaiting(server: { readonly url: string }, event: string, count = 1): Promise<void> {
  const waiting = 'select from pg_stat_activity where wait_event = $1';
  await poll(async () => (await sql(server, waiting, [event])).length === count || undefined);
}

/** Runs SQL in a transaction that stays open, with its locks, until the returned function commits it. */
export async function holding({ url }: { readonly url: string }, text: string): Promise<() => Promise<void>> {
  const client = new pg.Client(url).on('error', () => {});
  await client.connect();
  await client.query(`begin; ${text}`);
  return () => client.query('commit').then(() => client.end());
}

/**
 * Its `url` has the superuser and the database `postgres`, who needs no password. Other users need theirs.
 * `settings` are like `synchronous_commit=off`. With `replicaOf`, it follows that server until `select pg_promote()`.
 */
export async function startPostgres(settings: readonly string[] = [], replicaOf?: TestServer): Promise<TestServer> {
  const [port, { dir, user }] = [await freePort(), ownFolder('postgres')];
  const data = join(dir, 'data');
  const copy = ({ url }: TestServer): Promise<unknown> =>
    run(find('pg_basebackup'), ['-d', url, '-D', data, '-R', '-N', '-c', 'fast'], { ...user, cwd: dir });
  await (replicaOf ? copy(replicaOf) : initialize(data, user)).catch((error: unknown) => {
    rmSync(dir, { recursive: true, force: true });
    throw error;
  });
  const rules = [
    'local all postgres trust',
    'host all postgres 127.0.0.1/32 trust',
    'host replication postgres 127.0.0.1/32 trust',
    'host all all 127.0.0.1/32 scram-sha-256',
  ];
  writeFileSync(join(data, 'pg_hba.conf'), `${rules.join('\n')}\n`);
  const own = [`port=${port}`, 'listen_addresses=127.0.0.1', 'unix_socket_directories=', 'shared_buffers=32MB'];
  // By default, parts of its shared memory are files in /dev/shm that outlast a crash.
  const args = ['-D', data, ...[...own, 'dynamic_shared_memory_type=mmap', ...settings].flatMap((one) => ['-c', one])];
  const server = await start({ command: find('postgres'), args, dir, port, scheme: 'postgres', user, endedBy: 'QUIT' });

  // Each connection has a process of its own.
  let stopped: number[] = [];
  const signalAll = (signal: NodeJS.Signals): void => {
    for (const pid of stopped) if (stateOf(pid) !== undefined) process.kill(pid, signal);
  };
  const freeze = async (): Promise<void> => {
    await server.freeze();
    stopped = processes.view().descendantsOf(server.pid());
    signalAll('SIGSTOP');
    await poll(() => stopped.every((pid) => ['T', 'Z'].includes(stateOf(pid) ?? 'Z')) || undefined);
  };
  const kill = async (signal = 'SIGKILL'): Promise<void> => {
    if (stateOf(server.pid()) === undefined) return;
    if (signal === 'SIGTERM') {
      // With SIGTERM itself, it would wait for its clients to leave.
      process.kill(server.pid(), 'SIGINT');
      await poll(() => ['Z', undefined].includes(stateOf(server.pid())) || undefined);
    } else {
      await freeze();
      signalAll('SIGKILL');
    }
    stopped = [];
    // The first process writes no data. It only frees the shared memory.
    await server.kill();
  };
  return ready({
    port,
    url: urlOf(port),
    freeze,
    kill,
    thaw() {
      signalAll('SIGCONT');
      server.thaw();
    },
    revive: () => server.revive().then(() => untilAnswers(port)),
    stop: () => kill().finally(() => server.stop()),
  });
}

/** PgBouncer in transaction mode, for all databases of a server, and the users `postgres` and `app:app`. `settings` are like `default_pool_size=2`. */
export async function startPgBouncer(
  behind: Pick<TestServer, 'port'>,
  settings: readonly string[] = [],
): Promise<TestServer> {
  const [port, { dir, user }] = [await freePort(), ownFolder('pgbouncer')];
  const [file, users] = [join(dir, 'pgbouncer.ini'), join(dir, 'users.txt')];
  writeFileSync(users, '"postgres" ""\n"app" "app"\n');
  const lines = [
    '[databases]',
    `* = host=127.0.0.1 port=${behind.port}`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = trust',
    `auth_file = ${users}`,
    'pool_mode = transaction',
    // So whatever relies on a session fails at once, not only under load.
    'server_round_robin = 1',
    'server_reset_query_always = 1',
    'server_login_retry = 0',
  ];
  writeFileSync(file, [...lines, ...settings, ''].join('\n'));
  const server = await start({ command: find('pgbouncer'), args: [file], dir, port, scheme: 'postgres', user });
  return ready({ ...server, url: urlOf(port) });
}

const run = promisify(execFile);
const urlOf = (port: number): string => `postgres://postgres@127.0.0.1:${port}/postgres`;

/** The port is open before the server lets anybody in. */
async function untilAnswers(port: number): Promise<void> {
  await poll(() => sql({ url: urlOf(port) }, 'select 1').catch(() => undefined));
}

async function ready(server: TestServer): Promise<TestServer> {
  await untilAnswers(server.port).catch(async (error: unknown) => {
    await server.stop();
    throw error;
  });
  return server;
}

type User = { readonly uid: number; readonly gid: number } | undefined;

function ownFolder(name: string): { readonly dir: string; readonly user: User } {
  const dir = newFolder(name);
  return { dir, user: giveToPostgres(dir) };
}

/** `initdb` takes a second of processor time, so its result is kept with the other caches of the project. */
async function initialize(data: string, user: User): Promise<void> {
  const version = (await run(find('postgres'), ['--version'])).stdout.replaceAll(/\W+/g, '-');
  const name = `../../../node_modules/.cache/${version}${process.getuid?.()}`;
  const cached = fileURLToPath(new URL(name, import.meta.url));
  if (!existsSync(cached)) {
    const args = ['-D', data, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', '-N', '--wal-segsize=1'];
    await run(find('initdb'), args, { ...user, cwd: dirname(data) });
    return keep(data, cached);
  }
  await run('cp', ['-Rp', cached, data]);
  if (user !== undefined) await run('chown', ['-R', `${user.uid}:${user.gid}`, data]);
}

async function keep(data: string, cached: string): Promise<void> {
  const unfinished = `${cached}-${crypto.randomUUID()}`;
  try {
    mkdirSync(dirname(cached), { recursive: true });
    await run('cp', ['-Rp', data, unfinished]);
    renameSync(unfinished, cached);
  } catch {
    // Another process was faster, or this user may not write there.
    rmSync(unfinished, { recursive: true, force: true });
  }
}
