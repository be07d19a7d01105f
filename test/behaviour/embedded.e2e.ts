import { Cluster, operate, type LocalOptions } from 'muster';
import { dashboard } from '@muster/dashboard';
import fastify from 'fastify';
import dns from 'node:dns';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { Agent, createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { failureOf, throughout, until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

const built = (file: string): string => join(root, 'lib', file);
const plainJobs = `
  import { existsSync, writeFileSync } from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  export const pid = async (_, ctx) => (ctx.log('asked'), process.ppid);
  export const fail = async () => { throw new Error('no paper'); };
  export const linger = async (_, ctx) => ctx.waitUntil(sleep(60_000));
  export const long = async () => 'x'.repeat(200_000);
  export async function pass(gate) {
    writeFileSync(gate + '.reached', '');
    while (!existsSync(gate)) await sleep(20);
    await sleep(300);
    writeFileSync(gate + '.passed', '');
    return 'passed';
  }`;
const withQueue = `${plainJobs}
  import { queue } from '${pathToFileURL(built('queue/index.js')).href}';
  export const work = queue({ attempts: 1, concurrency: 1 });`;

function project(code: string): string {
  const folder = mkdtempSync(join(lab.dir, 'project-'));
  writeFileSync(join(folder, 'package.json'), '{}');
  writeFileSync(join(folder, 'jobs.mjs'), code);
  return folder;
}

async function embed(code: string, options: Partial<LocalOptions> = {}) {
  const folder = project(code);
  const lines: string[] = [];
  const at = (level: string) => (fields: object, message: string) =>
    void lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  const logger = { info: at('info'), warn: at('warn'), error: at('error') };
  const cluster = await Cluster.local({
    jobs: join(folder, 'jobs.mjs'),
    nodes: 1,
    spares: 0,
    logger,
    temporary: options.dataDir === undefined,
    ...options,
  });
  onTestFinished(() => cluster.close());
  const logged = (pattern: RegExp) =>
    until(`the log has ${pattern}`, () => lines.find((line) => pattern.test(line)), 100_000);
  return { cluster, folder, logged, gate: join(folder, 'gate') };
}

describe('Cluster.local in a service', () => {
  it('does not repeat a call that names a node when that node restarts', async () => {
    const { cluster, gate, logged } = await embed(plainJobs);
    const pid = (await cluster.call('pid')) as number;
    const end = cluster.call('pass', gate, { node: 'n1' }).catch(({ code }: { code: string }) => code);
    await until('the job runs', () => existsSync(`${gate}.reached`), 100_000);
    process.kill(pid, 'SIGKILL');
    await logged(/^warn a node is up again/);
    writeFileSync(gate, '');
    expect(await end).toBe('down');
  });

  it(
    'restarts a killed node with its queue, and tells the logger and commands what goes wrong',
    { tags: 'long' },
    async () => {
      const { cluster, folder, logged } = await embed(withQueue, { temporary: false });
      const queue = cluster.queue('work');
      await queue.pause();
      const { id } = await queue.add('fail', undefined);
      process.kill((await cluster.call('pid')) as number, 'SIGKILL');
      await logged(/^warn a node is down, and restarts.*n1.*SIGKILL/);
      await queue.resume();
      await logged(/^warn a node is up again.*n1/);
      expect(await logged(/^error a background job has failed for good.*"job":"fail".*no paper.*jobs\.mjs/)).toContain(
        id,
      );
      await cluster.call('pid');
      await logged(/^info asked .*"job":"pid"/);

      const command = async (name: string, cwd: string): Promise<string> => {
        const child = spawnNode([built('cli/bin/muster.js'), name, '--timeout', '30000'], { cwd });
        await child.ended;
        return child.output + child.errors;
      };
      expect(await command('status', folder)).toMatch(/^n1 /m);
      expect(await command('errors', folder)).toContain('no paper');
      expect(await command('queue', folder)).toMatch(/^work +0/m);
      expect(await command('status', project(''))).toMatch(/^muster status: .*--nodes is missing/);
    },
  );

  it('tells which crashes of an actor no caller has heard of, and that it was given up', async () => {
    const { cluster, logged, gate } = await embed(`
      import { existsSync } from 'node:fs';
      import { actor } from '${pathToFileURL(built('muster/jobs.js')).href}';
      const gate = new URL('gate', import.meta.url);
      export const frail = actor({
        restart: { maxRestarts: 1, withinMs: 600_000 },
        init: () => (setInterval(() => existsSync(gate) && process.exit(4), 50), {}),
        handlers: { ping: async () => 1, exit: async () => process.exit(3) },
      });`);
    await failureOf(cluster.actor('frail', 'a').call('exit'));
    expect(await logged(/^warn an actor has crashed.*code 3/)).not.toContain('unheard');
    await cluster.actor('frail', 'a').call('ping');
    writeFileSync(gate, '');
    expect(await logged(/^warn an actor has crashed.*code 4/)).toContain('"unheard":true');
    await logged(/^error an actor has crashed too often/);
  });

  it('abandons a listener that left, and kills one that starves its process', { tags: 'long' }, async () => {
    const { cluster, logged } = await embed(`
      import { setTimeout as sleep } from 'node:timers/promises';
      import { actor } from '${pathToFileURL(built('muster/jobs.js')).href}';
      const handlers = {
        pid: async () => process.pid,
        async *follow() { yield 'joined'; await new Promise(() => {}); },
        async poll() { for (;;) await sleep(50); },
        async starve() { for (;;) { for (const end = Date.now() + 20; Date.now() < end; ); await new Promise(setImmediate); } },
      };
      const kind = { init: () => ({}), handlers, concurrent: ['follow', 'poll', 'starve'] };
      export const room = actor({ ...kind, snapshot: () => 1, restore: () => ({}) });
      export const account = actor({ ...kind, durable: true, apply() {} });`);
    const [room, account] = [cluster.actor('room', 'a'), cluster.actor('account', 'a')];
    const [pid] = [await room.call('pid'), await account.call('pid')];
    await failureOf(room.stream('follow', undefined, { signal: AbortSignal.timeout(1_000) }).toArray());
    await failureOf(room.call('poll', undefined, { timeout: 1_000 }));
    await failureOf(account.call('starve', undefined, { timeout: 1_000 }));
    await logged(/^warn an actor has crashed.*account\/a/);
    expect(await room.call('pid')).toBe(pid);
  });

  it('applies the limits of a lane, and has a dashboard that closes with it', async () => {
    const { cluster } = await embed(plainJobs, {
      lanes: { default: { limits: { bytes: 100_000, cpu: 30.5, rows: Number.MAX_VALUE } } },
    });
    expect(await failureOf(cluster.call('long'))).toMatchObject({ code: 'limit', detail: 'bytes' });
    const page = dashboard({ cluster, may: () => 'observer' });
    const ask = (): Promise<Response> => page.fetch(new Request('http://127.0.0.1/ops/api/jobs'));
    expect(await (await ask()).json()).toMatchObject({ missing: [] });
    await cluster.close();
    expect((await ask()).status).toBe(503);
  });

  it('names the job whose late work keeps a call waiting', async () => {
    const { cluster, logged } = await embed(plainJobs, { executors: 1 });
    await cluster.call('linger');
    cluster.call('pid').catch(() => {});
    expect(await logged(/^warn .*ctx.waitUntil/)).toMatch(/"job":"linger".*"waiting":1/);
  });

  it.each([
    ['node --watch', ['--watch']],
    ['tsx watch', [createRequire(import.meta.url).resolve('tsx-for-tests/cli'), 'watch']],
  ])(
    'runs saved jobs under %s, and says so on standard error',
    async (_, watcher) => {
      const cwd = project(`export { version } from './version.mjs';`);
      const save = (version: string): void =>
        writeFileSync(join(cwd, 'version.mjs'), `export const version = async () => '${version}';`);
      save('first');
      writeFileSync(join(cwd, '.env'), 'ONLY_FOR_COMPOSE=1');
      writeFileSync(
        join(cwd, 'main.mjs'),
        `import { Cluster } from '${pathToFileURL(built('muster/index.js')).href}';
      const cluster = await Cluster.local({ jobs: 'jobs.mjs', nodes: 1, spares: 0 });
      for (;;) console.log(await cluster.call('version'), await new Promise((go) => setTimeout(go, 100)));`,
      );
      const service = spawnNode([...watcher, 'main.mjs'], { cwd, env: lab.env });
      onTestFinished(async () => void (service.signal('SIGTERM'), await service.ended));
      await until('it runs', () => service.output.includes('first'), 50_000);
      save('second');
      await until('it runs the new code', () => service.output.includes('second'), 50_000);
      expect(service.errors).toContain('muster: the jobs module has changed');
      expect(service.errors).not.toContain('.env');
    },
    240_000,
  );
});

describe('A shutdown', () => {
  const timeout = 50_000;

  it('answers a request that needs further calls, and one that follows on its connection', async () => {
    const { cluster, gate } = await embed(plainJobs);
    const server = createServer(
      (_, res) =>
        void cluster
          .call('pass', gate)
          .then(() => cluster.call('pass', gate))
          .catch(String)
          .then((value) => res.end(value)),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const to = {
      host: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      agent: new Agent({ keepAlive: true, maxSockets: 1 }),
    };
    const ask = async (): Promise<string> => {
      const [response] = (await once(get(to), 'response')) as [IncomingMessage];
      return `${await text(response)} ${response.headers.connection}`;
    };
    const answers = Promise.all([ask(), ask()]);
    await once(server, 'request');
    const shutdown = cluster.shutdown({ server, timeout });
    expect(server.listening).toBe(false);
    writeFileSync(gate, '');
    expect([await answers, await shutdown]).toEqual([['passed keep-alive', 'passed close'], true]);
    expect(await failureOf(cluster.call('pid'))).toMatchObject({ code: 'closed' });
  });

  it("waits for Fastify's second listener on localhost, but not for an idle HTTP/2 session", async () => {
    const { cluster, gate } = await embed(plainJobs);
    const both = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
    const lookup = vi.spyOn(dns, 'lookup').mockImplementation((host: string, ...rest: unknown[]) => {
      const found = host === 'localhost' ? both : [{ address: host, family: 4 }];
      const answer = (rest[0] as dns.LookupOptions).all ? [found] : [found[0]?.address, 4];
      process.nextTick(rest.at(-1) as () => void, null, ...answer);
    });
    let hasArrived = false;
    const app = fastify().get('/', async () => {
      hasArrived = true;
      await until('the gate is open', () => existsSync(gate));
      return cluster.call('pid');
    });
    const { port } = new URL(await app.listen({ port: 0 }).finally(() => lookup.mockRestore()));
    const other = http2.createServer((_, response) => response.end());
    await once(other.listen(0, '127.0.0.1'), 'listening');
    const session = http2.connect(`http://127.0.0.1:${(other.address() as AddressInfo).port}`);
    await once(session.request().resume(), 'end');

    const response = fetch(`http://127.0.0.2:${port}`);
    await until('the request has arrived', () => hasArrived);
    const shutdown = cluster.shutdown({ server: [app.server, other], timeout });
    await until('the session has ended', () => session.destroyed);
    await throughout('the cluster stays open', 500, () => cluster.nodes()[0]?.state === 'up');
    writeFileSync(gate, '');
    expect([(await response).status, await shutdown]).toEqual([200, true]);
  });

  it('lets a slow HTTPS download finish, and closes a dashboard that was given an observer', async () => {
    const { cluster } = await embed(plainJobs);
    const observer = operate({ nodes: cluster.nodes().map(({ address }) => address), secret: 'x'.repeat(32) });
    onTestFinished(() => observer.close());
    const page = dashboard({ observer, cluster, may: () => 'observer' });
    // A shared key needs no certificate.
    const [psk, tls] = [Buffer.alloc(32, 1), { ciphers: 'PSK+HIGH', maxVersion: 'TLSv1.2' } as const];
    const server = https.createServer({ ...tls, pskCallback: () => psk }, (_, res) => res.end(Buffer.alloc(2e7)));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const client = { ...tls, pskCallback: () => ({ psk, identity: 'test' }), checkServerIdentity: () => undefined };
    const request = https.get(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, client);
    const [[, sending], [response]] = await Promise.all([once(server, 'request'), once(request, 'response')]);

    const shutdown = cluster.shutdown({ server, timeout });
    expect.soft((await page.fetch(new Request('http://127.0.0.1/ops/'))).status).toBe(503);
    await throughout('the download stays open', 2_500, () => !(sending as ServerResponse).req.socket.destroyed);
    expect([(await text(response as IncomingMessage)).length, await shutdown]).toEqual([2e7, true]);
  });

  it('does not wait for an idle HTTP/2 session over TLS', async () => {
    const { cluster } = await embed(plainJobs);
    const [psk, tls] = [Buffer.alloc(32, 1), { ciphers: 'PSK+HIGH', maxVersion: 'TLSv1.2' } as const];
    const server = http2.createSecureServer({ ...tls, pskCallback: () => psk }, (_, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const client = { ...tls, pskCallback: () => ({ psk, identity: 'test' }), checkServerIdentity: () => undefined };
    const session = http2.connect(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, client);
    await once(session.request().resume(), 'end');
    expect(await cluster.shutdown({ server, timeout })).toBe(true);
  });

  it('stops a request that outlasts its timeout, and can follow one with a wrong option', async () => {
    const { cluster, gate } = await embed(plainJobs);
    const failure = failureOf(cluster.call('pass', gate));
    expect(await failureOf(cluster.shutdown({ server: {} as never }))).toMatchObject({ code: 'bad_options' });
    expect(await Promise.all([cluster.shutdown({ timeout: 500 }), cluster.shutdown()])).toEqual([false, false]);
    expect(await failure).toMatchObject({ code: 'closed' });
  });

  it('lets a running background job finish', async () => {
    const { cluster, gate } = await embed(withQueue, { dataDir: join(lab.dir, 'kept') });
    await cluster.queue('work').add('pass', gate);
    await until('it runs', () => existsSync(`${gate}.reached`), timeout);
    const shutdown = cluster.shutdown({ timeout });
    await until('the next start would wait for it', () => existsSync(join(lab.dir, 'kept/n1/ending')));
    writeFileSync(gate, '');
    expect([await shutdown, existsSync(`${gate}.passed`)]).toEqual([true, true]);
  });

  it('runs the waiting jobs of a temporary queue, and warns of those that are not due', async () => {
    const { cluster, gate, logged } = await embed(withQueue);
    const queue = cluster.queue('work');
    await queue.add('pid', undefined, { delay: 3_600_000 });
    const gates = [gate, `${gate}2`];
    for (const one of gates) await queue.add('pass', one);
    const shutdown = cluster.shutdown({ timeout });
    for (const one of gates) writeFileSync(one, '');
    expect([await shutdown, existsSync(`${gate}2.passed`)]).toEqual([true, true]);
    await logged(/^warn unfinished background jobs are lost.*"jobs":1/);
  });
});

describe('A local cluster with a queue', () => {
  it('lets a running background job finish when it closes', async () => {
    const { cluster, gate } = await embed(withQueue, { constants: { killGrace: 50 } });
    await cluster.queue('work').add('pass', gate);
    await until('it runs', () => existsSync(`${gate}.reached`), 100_000);
    const closed = cluster.close();
    writeFileSync(gate, '');
    await closed;
    expect(existsSync(`${gate}.passed`)).toBe(true);
  });

  it('tells a program with only a schedule of keepAlive, which holds it until the cluster closes', async () => {
    const cwd = project(withQueue.replace('attempts: 1', "schedules: { rare: { job: 'pid', cron: '0 3 29 2 *' } }"));
    const program = `import { Cluster } from '${pathToFileURL(built('muster/index.js')).href}';
      function warn(_, message) {
        if (!message.includes('cluster.keepAlive()')) return;
        cluster.keepAlive();
        setTimeout(() => cluster.close().then(() => console.log('stayed')), 500).unref();
      }
      const cluster = await Cluster.local({ jobs: 'jobs.mjs', nodes: 1, spares: 0, logger: { ...console, warn } });
      await cluster.queue('work').stats();`;
    writeFileSync(join(cwd, 'main.mjs'), program);
    const child = spawnNode(['main.mjs'], { cwd });
    await child.ended;
    expect(child.output).toContain('stayed');
  });
});
