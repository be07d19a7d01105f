import { chmodSync, chownSync, copyFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { rootCertificates } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { postgresLogs } from '@muster/log/postgres';
import { rounds } from '@muster/rexi/testing';
import { closing } from '@muster/rigs/cleanup';
import { HostedPooler } from '@muster/rigs/hosted-pooler';
import { holding, lacksPgBouncer, sql, startPgBouncer, startPostgres, untilWaiting } from '@muster/rigs/postgres';
import { newFolder, type TestServer } from '@muster/rigs/servers';
import type { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/postgres-address-jobs.mjs', import.meta.url));
const movers = { export: 'exportShard', import: 'importShard', check: 'checkShard', drop: 'dropShard' };
const interval = "SELECT current_setting('client_connection_check_interval') AS n";

describe.skipIf(lacksPgBouncer())('With PostgreSQL,', () => {
  let lab: Lab, server: TestServer, cluster: Cluster, folder: string;
  /** Each test has a shard of its own, since connections are kept by shard. */
  let shard = -1;

  beforeAll(async () => {
    lab = new Lab({ spares: 0 });
    folder = newFolder('postgres-addresses');
    chmodSync(folder, 0o777);
    const certs = join(lab.dir, 'certs');
    await muster('certs', certs, '--node', 'db=localhost');
    server = await startPostgres(['fsync=off', `unix_socket_directories=${folder}`]);
    // The server accepts only a key that belongs to its user.
    const [{ data_directory: data = '' } = {}] = await sql<{ data_directory?: string }>(server, 'show data_directory');
    copyFileSync(join(certs, 'db.pem'), join(data, 'server.crt'));
    copyFileSync(join(certs, 'db.key'), join(data, 'server.key'));
    for (const name of ['server.crt', 'server.key']) chownSync(join(data, name), statSync(data).uid, -1);
    await sql(server, 'alter system set ssl = on');
    // Each of these users logs in by the method of its name.
    const rules = ['scram-sha-256', 'password', 'md5'].map((method) => `host all ${method} 127.0.0.1/32 ${method}\n`);
    writeFileSync(join(data, 'pg_hba.conf'), rules.join('') + readFileSync(join(data, 'pg_hba.conf'), 'utf8'));
    await sql(
      server,
      `create user "scram-sha-256" superuser password 'secret'; create user password password 'secret';
      set password_encryption = md5; create user md5 password 'secret'`,
    );
    await sql(server, "create user app superuser password '50%off'; select pg_reload_conf()");
    await until('it has TLS', async () => (await sql(server, 'show ssl'))[0]?.['ssl'] === 'on');

    writeFileSync(join(lab.dir, 'address'), server.url);
    const env = { ADDRESS_FILE: join(lab.dir, 'address'), NODE_EXTRA_CA_CERTS: join(certs, 'ca.pem') };
    // Only libpq reads these.
    const forLibpq = { PGSERVICE: 'absent', PGSSLROOTCERT: 'absent' };
    const nodes = await lab.nodes(['a', 'b'], { jobs, env: { ...lab.env, ...env, ...forLibpq } });
    const shards = Array.from({ length: 30 }, (_, id) => ({ id, nodes: ['a'] }));
    cluster = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards },
    );
  });
  afterAll(async () => {
    await lab.close().finally(() => server.stop());
    rmSync(folder, { recursive: true });
  });

  function use(url: string): void {
    shard += 1;
    writeFileSync(join(lab.dir, 'address'), url);
  }

  const write = (text: string): Promise<unknown> => cluster.call('write', text, { shard });
  const read = (text: string): Promise<unknown[]> => cluster.scatter('read', text, { over: [shard] }).toArray();

  async function move(options: object = {}): Promise<void> {
    const from = await cluster.followShards();
    const map = { version: from.version + 1, shards: from.shards.with(shard, { id: shard, nodes: ['b'] }) };
    await cluster.moveShards({ from, map, moves: [] }, { ...movers, ...options });
  }

  /** A dump names the table of a view in full only if its `search_path` has held. */
  async function expectAllToWork(): Promise<void> {
    await cluster.call('openStores', `schema_${shard}`);
    await write("CREATE TABLE orders AS SELECT 'é' AS n; CREATE VIEW seen AS TABLE orders");
    await move();
    for (let round = 0; round < 3; round += 1) expect(await read('TABLE seen')).toEqual([{ n: 'é' }]);
    const databases = await sql(server, `SELECT datname FROM pg_database WHERE datname LIKE '%\\_${shard}'`);
    expect(databases).toEqual([{ datname: `postgres_b_${shard}` }]);
  }

  async function hostedPooler(): Promise<HostedPooler> {
    const pooler = await HostedPooler.open(server);
    onTestFinished(() => pooler.close());
    use(pooler.url);
    return pooler;
  }

  describe('logs, connectors, shards and moves take the same address:', () => {
    it.each([
      'postgres://postgres@localhost:PORT/postgres?sslmode=verify-full&sslrootcert=system',
      'postgres://postgres@localhost:PORT/postgres?sslmode=require&sslrootcert=RELATIVE',
      'postgresql://scram-sha-256:secret@localhost:PORT/postgres?sslmode=require&channel_binding=require',
      'pg://app:50%off@127.0.0.1:PORT/postgres?sslmode=no-verify&pgbouncer=true&statement_timeout=90000',
      'postgres://postgres@/postgres?host=FOLDER&port=PORT',
      'socket://postgres@FOLDER?db=postgres&port=PORT',
    ])('%s', async (form) => {
      const ca = relative('.', join(lab.dir, 'certs', 'ca.pem'));
      use(form.replace('PORT', String(server.port)).replace('FOLDER', folder).replace('RELATIVE', ca));
      await expectAllToWork();
    });

    // The last is PgBouncer's default, and makes the first write wait. So it is left to the long tier.
    const pooled = ['server_reset_query_always = 0', 'server_reset_query_always = 1', 'server_login_retry = 15'];
    it.each(pooled.slice(0, rounds(3, 2)))('that of PgBouncer, with %s', async (setting) => {
      const bouncer = await startPgBouncer(server, [setting]);
      onTestFinished(() => bouncer.stop());
      use(bouncer.url);
      await expect(read('SELECT 1')).rejects.toThrow('does not exist');
      await expectAllToWork();
      expect(await read(interval)).toEqual([{ n: '250ms' }]);
    });

    it('that of a server that refuses client_connection_check_interval, as on Windows', async () => {
      const pooler = await hostedPooler();
      pooler.rewrite = (text) => text.replaceAll(/(client_connection_check_interval\W+)250/g, '$1-50');
      await expectAllToWork();
      expect(await read(interval)).toEqual([{ n: '0' }]);
    });
  });

  it('a shard says what is wrong with a certificate', async () => {
    use(`postgres://postgres@localhost:${server.port}/postgres?sslrootcert=${join(lab.dir, 'other.pem')}`);
    writeFileSync(join(lab.dir, 'other.pem'), rootCertificates[0] ?? '');
    await expect(write('SELECT 1')).rejects.toThrow('sslrootcert=FILE');
  });

  // A server that had got the wrong password would answer with an error of its own.
  it.each(['postgres', 'password', 'md5'])('channel_binding=require refuses the unbound login of %s', async (user) => {
    const url = `postgres://${user}:wrong@localhost:${server.port}/postgres?sslmode=no-verify&channel_binding=require`;
    use(url);
    await expect(write('SELECT 1')).rejects.toThrow('without channel binding');
    await expect(postgresLogs({ url })).rejects.toThrow('without channel binding');
  });

  it('a write that its COMMIT refuses fails with the error of the server', async () => {
    use(server.url);
    await write('CREATE TABLE orders (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
    await expect(write('INSERT INTO orders VALUES (1), (1)')).rejects.toMatchObject({
      message: expect.stringMatching(/^duplicate key/),
      cause: { code: '23505' },
    });
  });

  it('a move keeps large objects, and texts that are not UTF-8', async () => {
    use(server.url);
    await sql(server, `CREATE DATABASE postgres_a_${shard} TEMPLATE template0 ENCODING 'SQL_ASCII'`);
    await write(String.raw`CREATE TABLE notes AS SELECT E'\xff' || n AS text FROM generate_series(1, 100000) n`);
    await write(String.raw`SELECT lo_from_bytea(7000, '\x00ff')`);
    await move();
    expect(await read('SELECT min(text::bytea::text) AS text, lo_get(7000) AS large FROM notes')).toEqual([
      { text: String.raw`\xff31`, large: Buffer.of(0, 255) },
    ]);
  });

  it('the statement of a dump ends with its move', async () => {
    use(server.url);
    await write('CREATE TABLE orders ()');
    onTestFinished(await holding({ url: `${server.url}_a_${shard}` }, 'LOCK orders'));
    const caller = new AbortController();
    const moving = move({ signal: caller.signal }).catch(String);
    await untilWaiting(server, 'relation');
    caller.abort();
    await untilWaiting(server, 'relation', 0);
    expect(await moving).toMatch(/abort|cancel/i);
  });

  describe('behind a pooler that fails with XX000,', () => {
    it('queries, writes and moves wait until it takes logins again', async () => {
      const pooler = await hostedPooler();
      for (const work of [() => write('CREATE TABLE orders ()'), () => read('TABLE orders'), move]) {
        pooler.refusals.count = 3;
        await work();
        expect(pooler.refusals.count).toBe(0);
      }
    });

    it.each(['FATAL', 'ERROR'])('a write says that it may be committed after %s at its COMMIT', async (severity) => {
      const pooler = await hostedPooler();
      pooler.restartsAt = { text: 'COMMIT', severity };
      await expect(write('CREATE TABLE orders ()')).rejects.toMatchObject({
        code: 'job_failed',
        retryable: false,
        message: expect.stringMatching(/may have been committed.*DbHandler exited/),
      });
    });

    it('a shard does not wait if the password is wrong', async () => {
      const pooler = await hostedPooler();
      pooler.refusals = { count: 2, message: 'password authentication failed for user "postgres"' };
      await expect(read('SELECT 1')).rejects.toThrow('password authentication failed');
      expect(pooler.refusals.count).toBe(1);
    });

    it.each(['FATAL', 'ERROR'])('an append outlasts a restart with the severity %s', async (severity) => {
      const pooler = await hostedPooler();
      const logs = await closing(postgresLogs({ url: pooler.url, report: () => {} }));
      pooler.restartsAt = { text: 'insert into', severity };
      pooler.refusals.count = 2;
      await logs.open(severity).append([Buffer.from('x')]);
      expect([pooler.restartsAt, pooler.refusals.count, await logs.open(severity).end()]).toEqual([undefined, 0, 1]);
    });

    it('an append gives up after its timeout, with the message of the pooler', async () => {
      const pooler = await hostedPooler();
      const logs = await closing(postgresLogs({ url: pooler.url, timeout: 2_000, report: () => {} }));
      pooler.refusals.count = Infinity;
      pooler.cut();
      await expect(logs.open('late').append([Buffer.from('x')])).rejects.toMatchObject({
        message: expect.stringContaining('Max client connections reached'),
        cause: { code: 'unreachable' },
      });
    });
  });

  it('an append fails at once after an XX000 that leaves the connection open', async () => {
    const logs = await closing(postgresLogs({ url: server.url, schema: 'damaged', report: () => {} }));
    await sql(
      server,
      `create sequence tries;
      create function damaged() returns trigger language plpgsql as $$
        begin perform nextval('tries'); raise internal_error using message = 'missing chunk'; end $$;
      create trigger damaged before insert on damaged.records execute function damaged()`,
    );
    await expect(logs.open('a').append([Buffer.from('x')])).rejects.toThrow('missing chunk');
    // Once in a batch, and once alone.
    expect(await sql(server, 'select last_value from tries')).toEqual([{ last_value: '2' }]);
  });
});
