import { replaceUnflushed } from '@muster/base/files';
import { operate } from '@muster/coordinator';
import { type Cluster } from 'muster';
import { formatRoleKey } from '@muster/rexi';
import { Authority } from '@muster/rexi/certificates';
import { freePort, lacks, startRedis } from '@muster/rigs/servers';
import { objectServer, serverConnector } from '@muster/store/server';
import { execFile } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { muster } from '../harness/command.ts';
import { guardiansOf } from '../harness/coordinator.ts';
import { Lab } from '../harness/lab.ts';
import { moduleWith, peerArgs } from '../harness/queues.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

let lab: Lab;
beforeEach(() => void (lab = new Lab({ spares: 0, timeouts: 'real' })));
afterEach(() => lab.close());

const next = 'the next secret of this cluster';
const refused = { code: 'unauthorized' };

function write(name: string, text: string): string {
  replaceUnflushed(join(lab.dir, name), text, 0o600);
  return join(lab.dir, name);
}

/** A synchronous call would block the services of this process, which then take their nodes for suspect. */
const run = promisify(execFile);
const musterWith = async (env: NodeJS.ProcessEnv, ...args: string[]) =>
  (await run(process.execPath, [join(root, 'lib/cli/bin/muster.js'), ...args], { env })).stdout;
const logOf = (node: Worker): string => node.errors + JSON.stringify(node.history);
const untilSaid = (node: Worker, text: string, times = 1) =>
  until(`${node.id} says "${text}"`, () => logOf(node).split(text).length > times, 30_000);
const ask = (node: Worker, path: string) => fetch(`${String(node.lines('ready')[0]?.['health'])}/${path}`);
const works = (work: Promise<unknown>) =>
  work.then(
    () => true,
    () => false,
  );
const queued = async (cluster: Cluster) => (await cluster.queue('work').add('echo', 'done')).result();

describe('A change of the secret', () => {
  it('by the commands of the guide breaks no link, keeps page tokens, and shuts the old secret out', async () => {
    const more = `export { posts } from '${new URL('../fixtures/paged-jobs.mjs', import.meta.url).href}';`;
    const jobs = moduleWith(lab, { work: {} }, more);
    const nodes = await Promise.all((await peerArgs(2)).map((args, at) => lab.node(`n${at}`, { jobs, args })));
    const addresses = nodes.map(({ address }) => address);
    const shards = [{ id: 0, nodes: ['n0', 'n1'] }];
    // A node that a busy machine makes suspect would count as a broken link.
    const cluster = await lab.cluster(addresses, {
      shards,
      secretFile: lab.secretFile,
      constants: { suspectAfter: 4 },
    });
    const stale = await lab.cluster(addresses, { shards });
    const roleKey = formatRoleKey(Buffer.from(lab.secret), 'observer');
    await using leaver = operate({ nodes: addresses, roleKey });
    await using stayer = operate({ nodes: addresses, roleKey, secretFile: write('key', roleKey) });
    const changes: unknown[] = [];
    cluster.on('node', (node) => changes.push(node));
    const page = async (service: Cluster, startAfter?: string) => {
      const rows = service.merge<{ id: number }>(
        'posts',
        { count: 100 },
        { by: 'id', direction: 'desc', limit: 1, startAfter },
      );
      await rows.toArray();
      return rows.pageToken();
    };
    const guide = readFileSync(join(root, 'docs/guides/change-the-secret.md'), 'utf8');
    const step = async (number: number) => {
      await run('sh', ['-ec', `umask 022${guide.split(/```(?:sh)?/)[2 * number - 1]}`], { cwd: lab.dir });
      for (const node of nodes) await untilSaid(node, 'the secrets have changed', number);
      expect(await queued(cluster)).toBe('done');
    };
    const oldToken = await page(cluster);
    await stayer.nodes();

    const shown = async () => (await muster('nodes', '--nodes', addresses.join(), '--secret', lab.secretFile)).output;

    await step(1);
    expect(await shown()).toMatch(/n0 has two secrets: (\w{8}, also \w{8})[^]*n1 has two secrets: \1/);
    await page(stale, await page(cluster));
    await step(2);
    await until('new tokens use the new secret', async () => (await page(cluster)) !== oldToken);
    const newToken = await page(cluster);
    await page(cluster, oldToken);
    write('key', await musterWith({ MUSTER_SECRET_FILE: lab.secretFile }, 'key', '--role', 'observer'));
    expect((await leaver.nodes()).failures).toEqual([]);
    await step(3);

    await until('the old token has ended', async () => !(await works(page(cluster, oldToken))));
    await page(cluster, newToken);
    expect(changes).toEqual([]);
    expect(await shown()).not.toContain('secret');
    expect((await stayer.nodes()).failures).toEqual([]);
    expect((await leaver.nodes()).failures).toMatchObject([{ error: refused }, { error: refused }]);
    await until('the old service is out', () => stale.nodes().every(({ trouble }) => trouble?.code === refused.code));
    await expect(lab.cluster(addresses)).rejects.toMatchObject(refused);
  });

  it('reaches guardians, and nodes that dial a service', async () => {
    const [listen, secretFile] = [`127.0.0.1:${await freePort()}`, write('of-service', `${lab.secret}\nalso: ${next}`)];
    const cluster = await lab.cluster([], { accept: { listen }, secretFile });
    // A session needs the link of a guardian.
    const joins = async (id: string, secret: string) => {
      await lab.node(id, { args: ['--dial', listen, '--secret', write(id, secret)] });
      await until(`${id} is up`, () => cluster.nodes().some((node) => node.id === id && node.state === 'up'));
    };
    await joins('a', next);
    for (const pid of guardiansOf(process.pid)) process.kill(pid, 'SIGKILL');
    const unknown = `a secret that the service lacks\nalso: ${next}`;
    await joins('b', unknown);
    await using observer = operate({ nodes: [], through: listen, secret: unknown });
    expect((await observer.nodes()).answers).toHaveLength(2);
  });

  it('waits for a file that can be used, and shows neither secret to jobs or in the log', async () => {
    const more =
      'export const sees = async () => process.env.NEXT; export async function fails(text) { throw new Error(text); }';
    const node = await lab.node('a', { jobs: moduleWith(lab, {}, more), env: { ...lab.env, NEXT: next } });
    const cluster = await lab.cluster([node.address]);
    const changes = [
      () => rmSync(lab.secretFile),
      () => write('secret', 'short'),
      () => write('secret', `${lab.secret}\nalso: ${next}`),
    ];
    for (const [at, change] of changes.entries()) {
      change();
      node.signal('SIGHUP');
      await untilSaid(node, 'was reloaded', at + 1);
      expect(await cluster.call('echo', 1)).toBe(1);
    }
    expect(logOf(node)).toContain('at least 16 bytes');
    expect(logOf(node)).not.toContain('cannot be read');
    expect(await cluster.call('sees')).toBeUndefined();
    await works(cluster.call('fails', next));
    await untilSaid(node, '[withheld]');
  });

  it('names the file that a node or a service cannot use', async () => {
    const node = await lab.node('a');
    const cluster = await lab.cluster([node.address], { secretFile: write('of-service', lab.secret) });
    rmSync(lab.secretFile);
    const { output } = await muster('nodes', '--nodes', node.address, '--secret', write('own', lab.secret));
    expect(output).toMatch(/a does not use its secret file.*cannot be read/);
    write('of-service', 'short');
    write('secret', next);
    node.signal('SIGHUP');
    await until('the service is out', () => cluster.nodes()[0]?.trouble?.code === refused.code);
    await expect(cluster.call('echo', 1)).rejects.toThrow(/secret file.*at least 16 bytes/);
  });

  it('leaves a call to an object server waiting, and ends that of a client with the old secret', async () => {
    const settings = { server: `keys-${process.pid}`, secret: lab.secret };
    const server = await objectServer({ ...settings, secretFile: lab.secretFile });
    const own = await serverConnector({ ...settings, secretFile: write('of-client', `${lab.secret}\nalso: ${next}`) });
    const stale = await serverConnector(settings);
    onTestFinished(async () => void (await Promise.all([own.close(), stale.close(), server.close()])));
    const key = await own.promise();
    const [waiting, cut] = [own, stale].map((one) => works(one.wait(key, { timeout: 60_000 })));
    write('secret', `${next}\nalso: ${lab.secret}`);
    await until('it has both', () => works(serverConnector({ ...settings, secret: next }).then((one) => one.close())));
    write('secret', next);
    expect(await cut).toBe(false);
    await own.set(key, Buffer.of(1));
    expect(await waiting).toBe(true);
  });
});

describe.skipIf(lacks('redis-server'))('A node with another secret than its peer', () => {
  it.each(['from its start', 'after a reload'])(
    'says so %s, and neither takes nor keeps the queue from the larger side',
    { tags: 'long' },
    async (when) => {
      const redis = await startRedis();
      onTestFinished(() => redis.stop());
      const logs = write('logs.json', JSON.stringify({ kind: 'redis', url: redis.url }));
      const [jobs, peers] = [moduleWith(lab, { work: {} }), await peerArgs(2)];
      const start = (at: number, secret: string) =>
        lab.node(`n${at}`, {
          jobs,
          args: [...(peers[at] ?? []), '--logs', logs, '--health-port=0', '--secret', write(`n${at}`, secret)],
        });
      const actorsAt = async ({ address }: Worker) => {
        await using observer = operate({ nodes: [address], secret: `${lab.secret}\nalso: ${next}` });
        return (await observer.actors()).answers[0]?.value.actors.length;
      };
      let owner = await start(0, lab.secret);
      await until('the queue runs', async () => (await actorsAt(owner)) === 1);
      let other = await start(1, when === 'from its start' ? next : lab.secret);
      if (when === 'after a reload') {
        await using observer = operate({ nodes: [owner.address, other.address], secret: lab.secret });
        const sessions = async () => (await observer.sessions()).answers.flatMap(({ value }) => value.sessions);
        await until('both runners reach both nodes', async () => (await sessions()).length === 4);
        const both = await lab.cluster([owner.address, other.address]);
        await queued(both);
        await both.close();
        if ((await actorsAt(other)) === 1) [owner, other] = [other, owner];
        write(other.id, next);
        other.signal('SIGHUP');
      }
      await untilSaid(other, 'do not accept each other');
      await untilSaid(other, 'a queue cannot be reached');
      // What waited for the owner is free to go elsewhere when that session is over.
      await using observer = operate({ nodes: [owner.address], secret: lab.secret });
      await until(
        'the owner is alone',
        async () => (await observer.sessions()).answers[0]?.value.sessions.length === 1,
      );
      expect(await (await ask(other, 'readyz')).text()).toContain('another secret');
      expect([await actorsAt(owner), await actorsAt(other)]).toEqual([1, 0]);
      const service = await lab.cluster([owner.address]);
      const forgotten = await lab.cluster([other.address], { secret: next });
      expect(await queued(service)).toBe('done');
      await expect(forgotten.queue('work', { timeout: 1_000 }).add('echo', 1)).rejects.toThrow('shares no secret');
      await forgotten.close();

      owner.signal('SIGTERM');
      await until('the owner has ended', () => owner.ending !== undefined, 30_000);
      await until('the other has taken over', async () => (await actorsAt(other)) === 1, 30_000);
      owner = await start(Number(owner.id.slice(1)), lab.secret);
      await until('the queue is back, though no service sends', async () => (await actorsAt(owner)) === 1, 30_000);
      expect(await queued(service)).toBe('done');
    },
  );
});

it('A node is not ready with an expired certificate, but keeps its links when a later one ends', async () => {
  const [day, metric] = [86_400_000, 'muster_certificate_expiry_timestamp_seconds'];
  const lasting = (ms: number) => ({ from: new Date(Date.now() - day), until: new Date(Date.now() + ms) });
  const authority = Authority.create(lasting(6 * day));
  const holder = { id: 'a', roles: ['worker'], hosts: ['127.0.0.1'] } as const;
  const { cert, key } = authority.issue(holder, lasting(-1_000));
  const ca = write('ca', Authority.create(lasting(90 * day)).cert + authority.cert);
  const own = authority.issue({ id: 'coordinator', roles: ['coordinator', 'observer'] }, lasting(day));
  const args = ['--tls-ca', ca, '--tls-cert', write('cert', cert), '--tls-key', write('key', key), '--health-port=0'];
  const node = await lab.node('a', { args });
  expect((await ask(node, 'readyz')).status).toBe(503);
  await untilSaid(node, 'a certificate has expired');
  await untilSaid(node, 'a certificate ends soon');
  expect(await (await ask(node, 'metrics')).text()).toContain(
    `${metric}{certificate="own authority"} ${authority.until.getTime() / 1_000}`,
  );

  const renew = async (ms: number, times: number) => {
    write('cert', authority.issue(holder, lasting(ms), key).cert);
    node.signal('SIGHUP');
    await untilSaid(node, 'tls-reloaded', times);
    expect((await ask(node, 'readyz')).status).toBe(200);
  };
  await renew(day, 1);
  await untilSaid(node, 'a certificate ends soon', 3);
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warn.mockRestore());
  await lab.cluster([node.address], { tls: { ca, ...own } });
  expect(warn).not.toHaveBeenCalledWith(expect.anything(), { code: 'MUSTER_CERTIFICATE' });
  const cluster = await lab.cluster([node.address], { tls: { ca, ...own }, secretFile: lab.secretFile });
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('ends soon (own,'), { code: 'MUSTER_CERTIFICATE' });
  expect(cluster.metrics().families.find(({ name }) => name === metric)?.samples).toHaveLength(2);
  const tls = { MUSTER_TLS_CA: ca, MUSTER_TLS_CERT: write('own', own.cert), MUSTER_TLS_KEY: write('own.key', own.key) };
  const env = { ...tls, MUSTER_NODES: node.address, MUSTER_SECRET_FILE: lab.secretFile };
  await musterWith(env, 'ps');
  await renew(-1_000, 2);
  expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
});
