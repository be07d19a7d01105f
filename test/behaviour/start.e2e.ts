import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import { Cluster, type ClusterError } from 'muster';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { actors } from '../harness/command.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';
import { root } from '../harness/root.ts';
import { failureOf, until } from '../harness/wait.ts';

const slow = { timeout: 120_000 };
const printed = (output: string) => ({ code: 0, output, errors: '' });

const stateful = `
  import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  export const work = queue();
  export const double = (n) => 2 * n;
  export const durable = actor({
    durable: true,
    init: () => ({ count: 0 }),
    apply: (state, by) => void (state.count += by),
    handlers: { add: (state, by, ctx) => (ctx.record(by), state.count) },
  });
  export const plain = actor({
    init: () => ({ count: 0 }),
    snapshot: (state) => state,
    restore: (_key, state) => state,
    handlers: { add: (state, by) => (state.count += by) },
  });`;
const count = `
  const job = await cluster.queue('work').add('double', 21);
  const counts = await Promise.all(['durable', 'plain'].map((kind) => cluster.actor(kind, 'a').call('add', 1)));
  console.log(await job.result(), (await cluster.queue('work').stats()).completed, ...counts);`;

async function musterIn(project: Project, ...words: string[]): Promise<string> {
  const child = project.node([join(root, 'lib/cli/bin/muster.js'), ...words]);
  await child.ended;
  return child.output + child.errors;
}

/** Flags of Node with which a package is not found. */
function without(name: string): string[] {
  const asModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
  const hook = `export const resolve = (name, context, next) => next(name, name === '${name}' ? { ...context, parentURL: 'file:///nowhere.js' } : context);`;
  return ['--import', asModule(`import { register } from 'node:module'; register(${JSON.stringify(asModule(hook))});`)];
}

describe('Cluster.start', slow, () => {
  it('runs jobs in children of the service, with its directory and output, and leaves nothing when the program ends', async () => {
    const project = new Project(`
      export const where = () => (console.log('out'), console.error('err'), [process.ppid, process.cwd()]);
      export async function* upTo(n) { for (let i = 1; i <= n; i += 1) yield i; }
      export const size = async (ref) => (await ref.get()).length;`);
    const result = await project.run(
      `const [parent, cwd] = await cluster.jobs.where();
      let sum = 0;
      for await (const row of cluster.scatter('upTo', 100_000)) sum += row;
      console.log(parent === process.pid, cwd === process.cwd(), sum, await cluster.jobs.size(await cluster.put('x'.repeat(300_000))));
      console.log(cluster instanceof Cluster, process.moduleLoadList.includes('NativeModule http'));`,
      { options: { shards: [{ id: 0, nodes: ['n1'] }] } },
    );
    expect(result).toEqual({ code: 0, output: 'out\ntrue true 5000050000 300000\ntrue false\n', errors: 'err\n' });
    await until('nothing is left', () => project.processes.length + project.temporaryFiles.length === 0);
    expect(existsSync(project.path('.muster'))).toBe(false);
  });

  it('gives queued jobs the shard map of the service, also a later one or none', async () => {
    const project = new Project(`
      import { queue } from 'muster/queue';
      export const work = queue({ attempts: 1 });
      export async function* where(_, ctx) { yield ctx.shard?.id ?? ctx.node; }
      export const ask = (_, ctx) => ctx.cluster.scatter('where').toArray();`);
    const program = `const ask = async () => (await cluster.queue('work').add('ask')).result();
      const before = await ask();
      cluster.reshard({ version: 2, shards: [{ id: 'new', nodes: ['n1'] }] });
      console.log(...before, ...(await ask()));`;
    const shards = [{ id: 'old', nodes: ['n1'] }];
    expect(await project.run(program, { options: { shards } })).toEqual(printed('old new\n'));
    expect(await project.run(program)).toEqual(printed('n1 new\n'));
  });

  it('shares no bytes between the service and a call', async () => {
    const project = new Project('export const echo = (bytes) => bytes;');
    const cluster = await Cluster.start(project.path('jobs.js'));
    onTestFinished(() => cluster.close());
    for (const size of [10, 20_000, 2 ** 20, 20 * 2 ** 20]) {
      const sent = Buffer.alloc(size, 1);
      const calls = [cluster.call('echo', sent), cluster.call('echo', sent)];
      sent.fill(2);
      const [first, second] = (await Promise.all(calls)) as [Uint8Array, Uint8Array];
      first.fill(3);
      await cluster.call('echo', sent);
      expect([Buffer.alloc(size, 3).equals(first), Buffer.alloc(size, 1).equals(second)]).toEqual([true, true]);
    }
  });

  it('runs a crashed call again only if its job is idempotent or its retry says so, and kills a spinning job alone', async () => {
    const project = new Project(`
      import { job } from 'muster/jobs';
      export const crash = (file) => (appendFileSync(file, 'x'), process.kill(process.pid, 'SIGKILL'));
      export const again = job({ idempotent: true, run: (file) => crash(file) });
      export const spin = () => { writeFileSync('spins', 'x'); for (;;); };
      export const wait = async () => (await whenThere('go'), 'unharmed');`);
    const cluster = await Cluster.start(project.path('jobs.js'), { directory: project.dir, spares: 0 });
    onTestFinished(() => cluster.close());
    const waiting = cluster.call('wait');
    const runs = async (name: string, file: string, options = {}) =>
      `${(await failureOf(cluster.call(name, file, options))).code} ${await project.read(file)}`;
    expect(await runs('crash', 'a')).toBe('executor_lost x');
    expect(await runs('again', 'b')).toBe('executor_lost xx');
    expect(await runs('crash', 'c', { retry: { executor_lost: 1 } })).toBe('executor_lost xx');
    expect(await runs('again', 'd', { retry: { executor_lost: 0 } })).toBe('executor_lost x');
    expect(await runs('crash', 'e', { retry: { job_failed: 1 } })).toBe('executor_lost x');
    const leaving = new AbortController();
    const spinning = failureOf(cluster.call('spin', undefined, { signal: leaving.signal }));
    await project.read('spins');
    leaving.abort();
    await cluster.whenSurelyDead(((await spinning) as ClusterError).ref);
    project.write('go');
    expect(await waiting).toBe('unharmed');
  });

  it.runIf(availableParallelism() <= 8)(
    'stops at four processes for each processor while jobs only wait, and says once how they can share one',
    async () => {
      const project = new Project('export const nap = () => sleep(100, process.pid);');
      const warnings: string[] = [];
      const logger = { info() {}, error() {}, warn: (_: object, message: string) => void warnings.push(message) };
      const cluster = await Cluster.start(project.path('jobs.js'), { logger });
      onTestFinished(() => cluster.close());
      const most = 4 * availableParallelism();
      const hints = (): string[] => warnings.filter((text) => text.includes("isolation: 'shared'"));
      const burst = () => Promise.all(Array.from({ length: 8 * most }, () => cluster.call('nap')));
      await until('the hint is given', async () => (await burst(), hints().length > 0), 100_000);
      await burst();
      expect(hints()).toEqual([expect.stringContaining('"nap"')]);
      expect(Number(/(\d+) run at once/.exec(hints().join())?.[1])).toBeLessThanOrEqual(most);
    },
  );

  it.each([
    [[{ jobs: 'jobs.js' }], /^The first argument of Cluster.start must be the module/],
    [['/nowhere/jobs.js'], /cannot be read: it is not there/],
    [['jobs.js', { nodes: 2 }], /nodes/],
    [['jobs.js', { executors: 0 }], /executors/],
    [['jobs.js', { database: '' }], /database.url/],
  ])('refuses %j', async (args, text) => {
    const { code, message } = await failureOf(Cluster.start(...(args as [string])));
    expect([code, message]).toEqual(['bad_options', expect.stringMatching(text)]);
  });

  it('is found by commands, which cannot drain it, and serves a dashboard', async () => {
    const project = new Project("export const fail = () => { throw new Error('no paper'); };");
    const service = project.start(`
      import { dashboard } from '@muster/dashboard';
      import { createServer } from 'node:http';
      await cluster.jobs.fail().catch(() => undefined);
      const page = dashboard({ cluster, may: () => 'observer' });
      const server = createServer(page.node).listen(0, '127.0.0.1', () => writeFileSync('port', String(server.address().port)));
      await whenThere('end');
      await cluster.shutdown({ server });`);
    const port = await project.read('port');
    expect(await musterIn(project, 'errors')).toContain('no paper');
    expect(await musterIn(project, 'drain', 'n1')).toContain('runs inside its service');
    await until('the page reaches the node', async () =>
      (await (await fetch(`http://127.0.0.1:${port}/ops/api/jobs`)).text()).includes('"missing":[]'),
    );
    project.write('end');
    expect([(await service.ended).code, service.errors, project.temporaryFiles]).toEqual([0, '', []]);
  });
});

describe('The options of Node that jobs of Cluster.start get', slow, () => {
  const jobs = `
    import which from '#which';
    export const look = () => [globalThis.preloaded ?? [], which, process.sourceMapsEnabled, typeof gc, process.env.NODE_OPTIONS].join(' ');`;
  const look = 'console.log(await cluster.jobs.look());';

  function projectWithPreloads(): Project {
    const project = new Project(jobs);
    project.write(
      'package.json',
      JSON.stringify({ type: 'module', imports: { '#which': { mine: './mine.js', default: './usual.js' } } }),
    );
    for (const name of ['mine', 'usual']) project.write(`${name}.js`, `export default '${name}';`);
    for (const name of ['a.cjs', 'b.js', 'c.js']) project.write(name, `(globalThis.preloaded ??= []).push('${name}');`);
    return project;
  }

  it('are those with which the service loads its code, unless execArgv replaces them', async () => {
    const project = projectWithPreloads();
    const flags = ['--import=./b.js', '--expose-gc', '-C', 'mine', '--enable-source-maps'];
    const env = { NODE_OPTIONS: '-r ./a.cjs --no-warnings' };
    expect(await project.run(look, { flags, env })).toEqual(
      printed(`a.cjs,b.js mine true function -r ${project.path('a.cjs')} --no-warnings\n`),
    );
    expect(await project.run(look, { flags, env, options: { execArgv: ['--import', './c.js'] } })).toEqual(
      printed('c.js usual false undefined --no-warnings\n'),
    );
  });

  it('include a heap above the default, unless the job has a limit, and none below it', async () => {
    const project = new Project(`
      import { getHeapStatistics } from 'node:v8';
      import { job } from 'muster/jobs';
      export const heap = () => Math.floor(getHeapStatistics().heap_size_limit / 2 ** 30);
      export const limited = job({ limits: { heap: 100 * 2 ** 20 }, run: heap });`);
    const code = 'console.log(await cluster.jobs.heap(), await cluster.jobs.limited());';
    const heaps = async (mebibytes: number) => project.run(code, { flags: [`--max-old-space-size=${mebibytes}`] });
    expect(await heaps(9 * 1_024)).toEqual(printed('9 0\n'));
    expect((await heaps(200)).output).toMatch(/^[1-4] 0\n$/);
  });

  it('include a loader of TypeScript', async () => {
    const project = new Project("export { colour } from './colours.js';");
    project.write('colours.ts', 'enum Colour { red = 7 }\nexport const colour = (): number => Colour.red;');
    const result = await project.run('console.log(await cluster.jobs.colour());', {
      flags: ['--import', 'tsx-for-tests'],
    });
    expect(result).toEqual(printed('7\n'));
  });

  it.each([
    [
      '--import',
      'port.js',
      "import { createServer } from 'node:net'; await new Promise((up) => createServer().listen(PORT, '127.0.0.1', up).unref());",
    ],
    ['--require', 'port.cjs', "require('node:http').createServer().listen({ port: PORT, host: '127.0.0.1' }).unref();"],
    [
      '--import',
      'late.js',
      `import { createServer } from 'node:net';
      const listen = () => new Promise((up) => createServer().listen(PORT, '127.0.0.1', up).unref());
      if (process.argv[1]?.includes('service-')) await listen();
      else {
        const timer = setInterval(() => globalThis.late && (clearInterval(timer), listen().then(globalThis.late)), 20).unref();
      }`,
    ],
  ])('may have a preload that opens a port: %s %s', async (flag, file, code) => {
    const [taken, own] = [await freePort(), await freePort()];
    const project = new Project(`
      import { createServer } from 'node:net';
      export const exit = () => process.exit();
      export const late = () => new Promise((up) => { const timer = setTimeout(up, 60_000); globalThis.late = () => up(clearTimeout(timer)); });
      export const listen = (port) => new Promise((done) => {
        const server = createServer().listen(port, '127.0.0.1', () => (done(server.address().port), server.close()));
      });`);
    project.write(file, code.replace('PORT', String(taken)));
    // Later executors load the module in another way.
    const calls = `await cluster.jobs.exit().catch(() => undefined);
      ${file === 'late.js' ? 'await cluster.jobs.late();' : ''}
      console.log(await cluster.jobs.listen(${own}));`;
    expect(await project.run(calls, { flags: [flag, `./${file}`] })).toEqual(printed(`${own}\n`));
  });
});

describe('The state of Cluster.start', slow, () => {
  it('lasts in a private folder that Git ignores, even without close(), and temporary state does not touch it', async () => {
    const project = new Project(stateful);
    expect(await project.run(count)).toEqual(printed('42 1 1 1\n'));
    expect(await project.run(count, { options: { temporary: true, database: 'postgres://127.0.0.1:1' } })).toEqual(
      printed('42 1 1 1\n'),
    );
    expect(await project.run(`${count} await cluster.close();`)).toEqual(printed('42 2 2 2\n'));
    expect(statSync(project.path('.muster/state')).mode & 0o777).toBe(0o700);
    const git = (...words: string[]): string =>
      execFileSync('git', words, { cwd: project.dir, encoding: 'utf8', stdio: 'pipe' });
    git('init');
    expect(git('status', '--porcelain')).not.toContain('.muster');
  });

  it.skipIf(lacksPostgres())('moves to a database with one command, which overwrites nothing there', async () => {
    const [project, url] = [new Project(stateful), await newDatabase(await lazyServer())];
    const [folder, file] = [project.path('.muster/state'), project.path('postgres.json')];
    writeFileSync(file, JSON.stringify({ kind: 'postgres', url }), { mode: 0o600 });
    const command = [join(root, 'lib/cli/bin/muster.js'), 'actors', 'move', folder];
    const move = (to: string): string => String(execFileSync(process.execPath, [...command, to], { stdio: 'pipe' }));
    await project.run(count);
    const early = await project.run('', { options: { database: { url, schema: 'early' } } });
    expect(early.errors).toContain('muster actors move');
    expect(() => move(project.path('other'))).toThrow('only to a server');
    expect(move(file)).toMatch(/1 snapshot\.\n.*2 actors/);
    expect(move(file)).toContain('0 snapshots');
    expect(await project.run(count, { options: { database: url } })).toEqual(printed('42 2 2 2\n'));
    expect((await project.run(count)).errors).toContain('was moved to a database');
  });

  it.skipIf(lacksPostgres())(
    'moves to the URL of a database, whose password no command prints',
    { tags: 'long' },
    async () => {
      const project = new Project(stateful);
      const url = (await newDatabase(await lazyServer())).replace('postgres@', 'postgres:hidden@');
      await project.run(count);
      const said = [
        await actors('move', project.path('.muster/state'), url),
        await actors('list', '--logs', url),
        await actors('move', url, project.path('logs')),
        await actors('list', '--logs', url),
        await actors('move', project.path('logs'), url),
        await actors('list', '--logs', url.replace('hidden', 'hid/den#hidden')),
        await actors('list', '--logs', 'redis://ann:hidden@127.0.0.1'),
      ];
      expect(said.map((text) => text.startsWith('0 '))).toEqual([true, true, true, false, false, false, false]);
      expect(said[0]).toContain('2 actors');
      expect(said.join()).not.toContain('hidden');
    },
  );

  it.skipIf(lacksPostgres())(
    'is reached by commands through any copy, and its queue tells them apart',
    { tags: 'long' },
    async () => {
      const [project, url] = [new Project(stateful), await newDatabase(await lazyServer())];
      const start = async (name: string, schema: string) => {
        const main = `writeFileSync('${name}', 'up'); await whenThere('end'); await cluster.close();`;
        const service = project.start(main, { options: { database: { url, schema } } });
        await project.read(name);
        return service;
      };
      const copies = [await start('a', 'shop'), await start('b', 'shop')];
      expect(await musterIn(project, 'call', 'double', '21')).toBe('42\n');
      const showsBoth = (text: string) => copies.every(({ pid }) => text.includes(`${hostname()}:${pid}`));
      await until('the queue shows both', async () => showsBoth(await musterIn(project, 'queue', 'work')), 60_000);
      expect(await musterIn(project, 'ps')).toContain('Choose one');
      const gone = `ws://127.0.0.1:${await freePort()}`;
      for (const command of ['queue', 'ps'])
        expect(await musterIn(project, command, '--nodes', gone)).toContain(`(PID ${copies[0]?.pid})`);

      const another = await start('c', 'blog');
      expect(await musterIn(project, 'queue')).toContain('Choose one');
      project.write('end');
      await Promise.all([...copies, another].map(({ ended }) => ended));
    },
  );

  it('is outside a build folder that has a package.json, and apart for each package of a workspace', async () => {
    const project = new Project('');
    const manifests = {
      '.': { workspaces: ['a', 'b'] },
      a: { name: 'a' },
      'a/dist': { name: 'a' },
      'a/dist/esm': {},
      b: {},
      'b/dist': { name: 'generated' },
    };
    for (const [dir, manifest] of Object.entries(manifests)) {
      mkdirSync(project.path(dir), { recursive: true });
      project.write(`${dir}/package.json`, JSON.stringify(manifest));
    }
    for (const [built, home] of Object.entries({ 'a/dist/esm': 'a', b: 'b', 'b/dist': 'b' })) {
      project.write(`${built}/jobs.mjs`, 'export const where = (_, ctx) => ctx.dataDir;');
      const cluster = await Cluster.start(project.path(`${built}/jobs.mjs`), { spares: 0 });
      onTestFinished(() => cluster.close());
      expect(await cluster.call('where')).toBe(join(realpathSync(project.path(home)), '.muster/state/n1'));
    }
  });

  it('closes right after its start, and warns of an exit that takes changes of actors with it', async () => {
    const project = new Project(stateful);
    const closes = 'await cluster.jobs.double(1); await cluster.close(); await new Promise((go) => setImmediate(go));';
    expect(await project.run(closes)).toEqual(printed(''));
    expect((await project.run('process.exit(0);')).errors).toContain('cluster.shutdown()');
  });

  it('has a lasting ctx.dataDir, which is made when a job asks for it', async () => {
    const project = new Project("export const note = (_, ctx) => appendFileSync(ctx.dataDir + '/notes', 'x');");
    expect(await project.run('await cluster.jobs.note(); await cluster.close();')).toEqual(printed(''));
    expect(await project.read('.muster/state/n1/notes')).toBe('x');
  });

  it('refuses a second copy on its folder and names database, but waits for one that is ending', async () => {
    const project = new Project(stateful);
    const first = project.start(`${count} writeFileSync('up', 'x'); await whenThere('end'); await cluster.close();`);
    await project.read('up');
    const { code, errors } = await project.run('');
    expect([code, errors]).toEqual([
      1,
      expect.stringMatching(`Another copy of this service \\(PID ${first.pid}\\).*set database`),
    ]);
    const next = project.run(count);
    await until('the next one starts', () => project.temporaryFiles.length === 2);
    project.write('end');
    expect(await next).toEqual(printed('42 2 2 2\n'));
  });

  it.each([
    ['lmdb', {}, 'npm install lmdb'],
    ['pg', { database: 'postgres://127.0.0.1:1' }, 'npm install pg'],
    ['nothing', { dataDir: 'package.json/state' }, 'cannot be written (ENOTDIR). Set dataDir'],
  ])('says at the start what it lacks, without %s and with %j', async (name, options, text) => {
    const project = new Project(stateful);
    const result = await project.run("console.log('started');", { flags: without(name), options });
    expect(result).toEqual({ code: 1, output: '', errors: expect.stringContaining(text) as string });
    expect(project.temporaryFiles).toEqual([]);
  });
});
