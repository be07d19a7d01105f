import { Child, processesWith } from '@muster/testkit/chaos';
import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { serverConnector } from '@muster/store/server';
import { Cluster } from 'muster';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { natsCluster, natsOperator, natsServer } from '@muster/rigs/nats-servers';
import { command, RedisLab } from '@muster/rigs/redis-servers';
import { freePort, lacks } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const objects = fileURLToPath(new URL('../../lib/store/bin/muster-objects.js', import.meta.url));
const password = `hidden-${process.pid}`;
const redis = new RedisLab('redis-server');

type Store = { readonly kind: string; readonly [option: string]: unknown };

function privateFile(name: string, text: string): string {
  const path = join(lab.dir, name);
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

/** The files of a certificate that is its own authority. */
function certificate(): { cert: string; key: string } {
  const [cert, key] = [join(lab.dir, 'cert.pem'), join(lab.dir, 'key.pem')];
  const request =
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=server -addext subjectAltName=IP:127.0.0.1,DNS:localhost';
  execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'ignore' });
  return { cert, key };
}

async function loginAt(servers: readonly { readonly url: string }[]): Promise<object> {
  for (const server of servers)
    await command(server, 'ACL', 'SETUSER', 'ann', 'on', `>${password}`, '~*', '&*', '+@all');
  return { username: 'ann', password };
}

const stores: Readonly<Record<string, () => Promise<Store>>> = {
  async 'Redis behind a sentinel, with a replica'() {
    const servers = await redis.replicated(1);
    const sentinel = { name: 'main', addresses: [(await redis.sentinel(servers[0], 1)).url] };
    return { kind: 'redis', sentinel, replicas: 1, ...(await loginAt(servers)) };
  },
  async 'a Redis Cluster'() {
    const servers = await redis.cluster();
    return { kind: 'redis', cluster: [servers[0].url], ...(await loginAt(servers)) };
  },
  async 'Redis with TLS'() {
    const [port, { cert, key }] = [await freePort(), certificate()];
    const tls = [`tls-port ${port}`, `tls-cert-file ${cert}`, `tls-key-file ${key}`, 'tls-auth-clients no'];
    await loginAt([await redis.server(...tls)]);
    return {
      kind: 'redis',
      url: `rediss://ann:${password}@127.0.0.1:${port}`,
      tls: { ca: readFileSync(cert, 'utf8') },
    };
  },
  async 'NATS with TLS'() {
    const { cert, key } = certificate();
    const login = `authorization { user: ann, password: "${password}" }`;
    const { port } = await natsServer(`tls { cert_file: "${cert}", key_file: "${key}" }\n${login}`);
    return { kind: 'nats', servers: [`tls://ann:${password}@127.0.0.1:${port}`], tls: { caFile: cert } };
  },
  async 'NATS with a credentials file'() {
    const { config, credentials } = natsOperator();
    const { url } = await natsServer(config);
    return { kind: 'nats', servers: [url], credentialsFile: privateFile('ann.creds', credentials) };
  },
  async 'a NATS cluster, with three replicas'() {
    return { kind: 'nats', servers: (await natsCluster()).map(({ url }) => url), replicas: 3 };
  },
};

function expectNoPasswordInProcesses(): void {
  const commands = processesWith().map((each) => each.command);
  expect(commands.filter((line) => line.includes(password))).toEqual([]);
}

describe.skipIf(lacks('redis-server') || lacks('nats-server') || lacks('openssl'))('Commands', () => {
  it.each(Object.entries(stores))('reach %s', { timeout: 120_000 }, async (_, start) => {
    const store = await start();
    // Its nodes are muster-workers with --logs.
    for (const sum of [1, 2]) {
      await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0, logs: store, snapshots: store });
      expect(await cluster.actor('account', 'ann').call('add', {})).toBe(sum);
      expectNoPasswordInProcesses();
    }

    const name = `spilling-${process.pid}`;
    const spill = ['--when-full', 'spill', '--spill', privateFile('spill.json', JSON.stringify(store))];
    const args = [objects, '--secret', lab.secretFile, '--name', name, '--budget', '1MB', ...spill];
    const child = spawn(process.execPath, args, { env: lab.env, stdio: ['ignore', 'pipe', 'pipe'] });
    const server = new Child(child);
    onTestFinished(async () => void (child.kill() && (await server.gone('the object server'))));
    await until('the object server is ready', () => server.output.includes('is ready') || server.errors !== '');
    expect(server.errors).toBe('');
    const connector = await serverConnector({ secret: lab.secret, server: name });
    const keys: string[] = [];
    for (let n = 0; n < 6; n += 1) keys.push(await connector.put(Buffer.alloc(300_000, n)));
    for (const [n, key] of keys.entries()) expect((await connector.get(key))?.[0]).toBe(n);
    await connector.close();
  });

  it.each([
    ['redis', async () => ({ url: (await redis.server()).url.replace('//', `//ann:${password}@`) })],
    ['nats', async () => ({ servers: [(await natsServer('authorization { token: other }')).url], token: password })],
  ])('do not show a password that %s refuses', { timeout: 120_000 }, async (kind, start) => {
    const file = privateFile('refused.json', JSON.stringify({ kind, timeout: 1_000, ...(await start()) }));
    const nodes = await lab.nodes([kind], { jobs, args: ['--logs', file, '--log-level', 'debug'] });
    await using cluster = await lab.cluster(nodes.map(({ address }) => address));
    const failure = await failureOf(cluster.actor('account', 'ann').call('add', {}));
    const said = [inspect(failure, { depth: 10 }), ...nodes.flatMap(({ output, errors }) => [output, errors])].join(
      '\n',
    );
    expect(said).toMatch(/WRONGPASS|authoriz|login/i);
    expect(said).not.toContain(password);
  });
});
