import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import { connect, nkeys } from '@nats-io/transport-node';
import { onTestFinished } from 'vitest';
import { freePort, newFolder, poll, start, type TestServer } from './servers.ts';

export interface NatsServer extends TestServer {
  /** Where it stores. */
  readonly data: string;
  /** Removes what it has stored. It must have been killed. */
  wipe(): void;
  /** Kills it, and starts it with other lines of configuration. */
  restartWith(config: string): Promise<void>;
}

/**
 * A server for one test, with these lines of configuration. `jetstream`: more lines for that block.
 * MUSTER_NATS_SERVER names the program of another version.
 */
export async function natsServer(config = '', jetstream: string | false = ''): Promise<NatsServer> {
  const [port, dir] = [await freePort(), newFolder('nats')];
  const [file, data] = [join(dir, 'nats.conf'), join(dir, 'data')];
  const storing = jetstream === false ? '' : `jetstream {\nstore_dir: "${data}"\n${jetstream}\n}`;
  const write = (lines: string): void => writeFileSync(file, `listen: "127.0.0.1:${port}"\n${storing}\n${lines}\n`);
  write(config);
  const command = process.env['MUSTER_NATS_SERVER'] ?? 'nats-server';
  const server = await start({ command, args: ['--config', file], dir, port, scheme: 'nats' });
  onTestFinished(() => server.stop());
  const restartWith = async (lines: string): Promise<void> => {
    await server.kill();
    write(lines);
    await server.revive();
  };
  return { ...server, data, restartWith, wipe: () => rmSync(data, { recursive: true }) };
}

/** A user with the password `p`, who has what these rows of the reference list, but for subjects that contain `without`. */
export function documentedUser(name: string, rows: readonly string[], without = ' '): string {
  const page = readFileSync(new URL('../../../docs/reference/nats.md', import.meta.url), 'utf8');
  const table = page
    .slice(page.indexOf('## Permissions'))
    .split('\n')
    .map((line) => line.split(' | '));
  const allowed = (may: string): string => {
    const cells = table.filter(([row, verb]) => verb === may && rows.includes(row?.slice(2).replaceAll('`', '') ?? ''));
    const subjects = cells.flatMap(([, , cell = '']) => cell.match(/(?<=`)[^`\s]+\.[^`\s]+(?=`)/g) ?? []);
    return JSON.stringify(['nothing', ...subjects.filter((subject) => !subject.includes(without))]);
  };
  return `{ user: ${name}, password: p, permissions: { publish: ${allowed('publish')}, subscribe: ${allowed('subscribe')} } }`;
}

/** Lines of configuration for these users, and for an operator who needs no login. */
export function withUsers(...users: readonly string[]): string {
  return `no_auth_user: operator\nauthorization { timeout: 60, users: [{ user: operator }, ${users.join(', ')}] }`;
}

/** Three servers, named by their index, that have chosen a leader. */
export async function natsCluster(config = ''): Promise<readonly NatsServer[]> {
  const routes = (await Promise.all([0, 1, 2].map(freePort))).map((port) => `127.0.0.1:${port}`);
  const others = JSON.stringify(routes.map((route) => `nats://${route}`));
  const members = await Promise.all(
    routes.map((route, n) =>
      natsServer(`server_name: "${n}"\ncluster { name: c, listen: "${route}", routes: ${others} }\n${config}`),
    ),
  );
  const probe = { name: 'PROBE', num_replicas: 3 };
  await poll(() => manage(members, ({ streams }) => streams.add(probe)).catch(() => undefined));
  return members;
}

/** Does something as the operator. */
export async function manage<T>(
  servers: readonly TestServer[],
  work: (manager: JetStreamManager) => Promise<T>,
): Promise<T> {
  const connection = await connect({ servers: servers.map(({ url }) => url) });
  try {
    return await work(await jetstreamManager(connection, { checkAPI: false, timeout: 2_000 }));
  } finally {
    await connection.close();
  }
}

/** Makes a mirror of a stream that is not empty, and waits until that answers direct requests in its place. */
export async function mirror(server: TestServer, name: string): Promise<void> {
  const copy = `${name}_COPY`;
  await manage([server], async ({ streams, direct }) => {
    await streams.add({ name: copy, mirror: { name }, mirror_direct: true });
    const answerer = async (): Promise<string | undefined> =>
      (await direct.getMessage(name, { seq: 1 }))?.header.get('Nats-Stream');
    await poll(async () => (await answerer()) === copy || undefined);
  });
}

type KeyPair = ReturnType<typeof nkeys.createUser>;

/** The configuration of a server with an operator, and the `.creds` file of its one user. */
export function natsOperator(): { readonly config: string; readonly credentials: string } {
  const [operator, account, user] = [nkeys.createOperator(), nkeys.createAccount(), nkeys.createUser()];
  const limits = { subs: -1, data: -1, payload: -1 };
  const storage = { mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };
  const ofAccount = tokenOf(operator, account, { type: 'account', limits: { ...limits, ...storage, conn: -1 } });
  // JetStream starts only with a system account.
  const system = nkeys.createAccount();
  const ofSystem = tokenOf(operator, system, { type: 'account', limits: { ...limits, conn: -1 } });
  const section = (name: string, text: string): string => `-----BEGIN ${name}-----\n${text}\n------END ${name}------`;
  return {
    config: [
      `operator: "${tokenOf(operator, operator, { type: 'operator' })}"`,
      'resolver: MEMORY',
      `system_account: ${system.getPublicKey()}`,
      `resolver_preload: { ${account.getPublicKey()}: "${ofAccount}", ${system.getPublicKey()}: "${ofSystem}" }`,
    ].join('\n'),
    credentials: [
      section('NATS USER JWT', tokenOf(account, user, { type: 'user', ...limits })),
      section('USER NKEY SEED', Buffer.from(user.getSeed()).toString()),
    ].join('\n\n'),
  };
}

function tokenOf(issuer: KeyPair, subject: KeyPair, nats: object): string {
  const claims = { iss: issuer.getPublicKey(), sub: subject.getPublicKey(), nats: { ...nats, version: 2 } };
  const parts = [{ typ: 'JWT', alg: 'ed25519-nkey' }, claims];
  const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${Buffer.from(issuer.sign(Buffer.from(text))).toString('base64url')}`;
}
