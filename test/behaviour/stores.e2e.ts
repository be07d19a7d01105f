import { storageSuite } from '@muster/pipeline/testing';
import { openConnector, openStore, type ConnectorConfig, type RegisteredStore, type StoreConfig } from '@muster/store';
import { execFileSync, fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connectorBlocks } from '../../features/pipeline/src/storage/connector-blocks.ts';
import { S3Server } from '../../packages/store/test/s3-server.ts';
import { freePort, lacks, poll, startNats, startRedis, type TestServer } from '@muster/rigs/servers';

const root = mkdtempSync(join(tmpdir(), 'muster-stores-'));
const muster = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));
const user = fileURLToPath(new URL('../fixtures/objects/user.mjs', import.meta.url));
const users: ChildProcess[] = [];
const servers: Pick<TestServer, 'stop'>[] = [];
afterAll(async () => {
  for (const child of users) child.kill('SIGKILL');
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

interface Told {
  readonly found: unknown[];
  readonly keys: string[];
}

function another(env: NodeJS.ProcessEnv = {}): ChildProcess {
  const child = fork(user, { execArgv: [], env: { ...process.env, ...env } });
  users.push(child);
  return child;
}

async function ask(child: ChildProcess, what: { config: StoreConfig; get?: string[]; put?: number }): Promise<Told> {
  child.send(what);
  const [told] = (await once(child, 'message')) as [Told];
  return told;
}

/** One of each kind. */
const connectors: ConnectorConfig[] = [];
beforeAll(async () => {
  const file = { kind: 'file', name: 'file', directory: join(root, 'files') };
  connectors.push(file, { kind: 'lmdb', name: 'lmdb', directory: join(root, 'lmdb') });
  connectors.push({
    kind: 'server',
    name: 'server',
    secret: 'a secret of this test',
    server: `stores-${process.pid}`,
  });
  const s3 = new S3Server({ accessKeyId: 'id', secretAccessKey: 'secret' });
  servers.push(s3);
  connectors.push({ kind: 's3', name: 's3', bucket: 'objects', ...s3.access, endpoint: await s3.start() });
  if (!lacks('redis-server')) {
    const redis = await startRedis();
    servers.push(redis);
    connectors.push({ kind: 'redis', name: 'redis', url: redis.url });
  }
  if (!lacks('nats-server')) {
    const nats = await startNats();
    servers.push(nats);
    connectors.push({ kind: 'nats', name: 'nats', servers: [nats.url] });
  }
  const small = { config: { ...file, name: 'small' }, policy: { maxSize: 100, priority: 1 } };
  connectors.push({ kind: 'multi', name: 'multi', connectors: [small, ...connectors.map((config) => ({ config }))] });
});

describe('A reference', () => {
  it('resolves in another process by its key and the config of its store, whatever keeps the bytes', async () => {
    const far = another();
    for (const connector of connectors) {
      await using store = await openStore({ name: `over-${connector.kind}`, connector });
      const value = { by: connector.kind, much: 'x'.repeat(1_000) };
      const keys = [(await store.put(value)).key, (await store.put(7)).key];
      expect(Math.max(...keys.map((key) => key.length))).toBeLessThan(150);
      expect((await ask(far, { config: store.config(), get: keys })).found).toEqual([value, 7]);
    }
    // Stores and leases that are open, and have nothing to do, keep no process alive.
    far.disconnect();
    expect(await once(far, 'exit')).toEqual([0, null]);
  });
});

it.skipIf(lacks('redis-server'))(
  'A Redis cluster with TLS and passwords needs only an address of one node',
  async () => {
    const certificates = join(root, 'certificates');
    execFileSync(process.execPath, [muster, 'certs', certificates, '--node', 'redis'], { stdio: 'ignore' });
    const [ca, cert, key] = ['ca.pem', 'redis.pem', 'redis.key'].map((name) => join(certificates, name));
    const port = await freePort();
    const tls = ['--port', 0, '--tls-port', port, '--tls-cluster', 'yes', '--tls-auth-clients', 'no'];
    const files = ['--tls-ca-cert-file', ca, '--tls-cert-file', cert, '--tls-key-file', key];
    const cluster = ['--cluster-enabled', 'yes', '--cluster-announce-ip', '127.0.0.1', '--requirepass', 'pass/word'];
    servers.push(await startRedis([...tls, ...files, ...cluster].map(String), port));
    const login = ['-p', `${port}`, '--tls', '--cacert', `${ca}`, '-a', 'pass/word', '--no-auth-warning'];
    execFileSync('redis-cli', [...login, 'CLUSTER', 'ADDSLOTSRANGE', '0', '16383']);
    await poll(() => execFileSync('redis-cli', [...login, 'CLUSTER', 'INFO']).includes('state:ok') || undefined);

    const connector = { kind: 'redis', name: 'redis', cluster: [`rediss://:pass%2Fword@127.0.0.1:${port}`] };
    const config = { name: 'over-tls', connector };
    const service = another({ NODE_EXTRA_CA_CERTS: ca });
    const { keys } = await ask(service, { config, put: 5 });
    expect((await ask(service, { config, get: keys })).found).toMatchObject([0, 1, 2, 3, 4].map((n) => ({ n })));
  },
);

const kinds = ['file', 'lmdb', 'server', 's3', 'multi'];
if (!lacks('redis-server')) kinds.push('redis');
if (!lacks('nats-server')) kinds.push('nats');
for (const kind of kinds)
  storageSuite({ describe, it }, kind, {
    async open() {
      const config = connectors.find((connector) => connector.kind === kind) as ConnectorConfig;
      return connectorBlocks(await openConnector(config));
    },
  });

describe.each(['file', 'lmdb'])('A directory of the %s connector', (kind) => {
  let store: RegisteredStore;
  const directory = join(root, `many-${kind}`);
  beforeAll(async () => {
    store = await openStore({ name: `many-${kind}`, connector: { kind, name: kind, directory, fsync: false } });
  });
  afterAll(() => store.close());

  it('is shared by many processes, of which one may die in the middle of a write', async () => {
    const config = store.config();
    const [dies, ...live] = [another(), another(), another()] as const;
    dies.send({ config, put: 1_000_000 });
    const mine = (await store.put('mine')).key;
    const told = await Promise.all(live.map((child) => ask(child, { config, get: [mine], put: 50 })));
    dies.kill('SIGKILL');
    await once(dies, 'exit');
    expect(told.map(({ found }) => found)).toEqual([['mine'], ['mine']]);
    for (const [at, { keys }] of told.entries()) {
      const expected = keys.map((_, n) => ({ from: live[at]?.pid, n }));
      expect(await Promise.all(keys.map((key) => store.get(key)))).toEqual(expected);
      expect((await ask(live[1 - at] ?? dies, { config, get: keys })).found).toEqual(expected);
    }
    expect(await (await store.put('still there')).get()).toBe('still there');
  });
});
