import { Child, processesWith } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '@muster/rigs/servers';
import { spawnNode } from '../harness/child.ts';
import { Debugger } from '../harness/debugger.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { failureOf, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const started: Child[] = [];
afterAll(async () => {
  // Those of failed tests.
  for (const child of started) child.signal('SIGINT');
  await Promise.all(started.map(({ ended }) => ended));
  await lab.close();
});
const muster = join(root, 'lib/cli/bin/muster.js');

/** A project with a jobs module, and `muster dev` in its directory. */
class Project {
  readonly #dir: string;
  #dev: Child | undefined;
  #read = { output: 0, errors: 0 };

  constructor(name: string, files: Readonly<Record<string, string>>) {
    this.#dir = join(lab.dir, name);
    mkdirSync(this.#dir);
    for (const [file, text] of Object.entries(files)) this.save(file, text);
  }

  get dir(): string {
    return this.#dir;
  }

  get dev(): Child {
    if (this.#dev === undefined) throw new Error('It was not started.');
    return this.#dev;
  }

  save(file: string, text: string): void {
    writeFileSync(join(this.#dir, file), text);
  }

  start(args: readonly string[], env: NodeJS.ProcessEnv = {}): Child {
    const options = { cwd: this.#dir, env: { ...lab.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] as const };
    this.#dev = new Child(spawn(process.execPath, [muster, 'dev', ...args], { ...options, stdio: [...options.stdio] }));
    this.#read = { output: 0, errors: 0 };
    started.push(this.#dev);
    return this.#dev;
  }

  /** Runs another command in the folder: its exit code, output and errors. */
  async run(...words: string[]): Promise<[unknown, string, string]> {
    const child = spawnNode([muster, ...words], { cwd: this.#dir, env: lab.env });
    started.push(child);
    const { code } = await child.gone(`muster ${words[0]}`, 60_000);
    return [code, child.output, child.errors];
  }

  /** Waits until it has printed something, and forgets what came before that. */
  async says(text: string): Promise<void> {
    const { dev } = this;
    const rest = (): string => dev.output.slice(this.#read.output) + dev.errors.slice(this.#read.errors);
    await until(`it says "${text}"`, () => rest().includes(text) || dev.ending !== undefined, 30_000);
    if (!rest().includes(text)) throw new Error(`muster dev has ended, and said: ${rest()}`);
    this.#read = { output: dev.output.length, errors: dev.errors.length };
  }

  /** The addresses and the secret that it tells to use. */
  get told(): { readonly nodes: string[]; readonly secret: string } {
    const [, nodes = '', secret = ''] =
      /connect\(\{ nodes: \[(.*)\], secret: readFileSync\('(.*)', 'utf8'\)/.exec(this.dev.output) ?? [];
    return {
      nodes: nodes.split(', ').map((address) => address.slice(1, -1)),
      secret: readFileSync(join(this.#dir, secret), 'utf8'),
    };
  }
}

describe('muster dev', () => {
  it('loads saved changes, keeps the previous jobs while the module is broken, and leaves nothing behind', async () => {
    const jobs = (more = ''): string =>
      `import { number } from './number.mjs';\nexport const version = async () => number;\n${more}`;
    const project = new Project('saved', { 'jobs.mjs': jobs(), 'number.mjs': 'export const number = 1;' });
    const dev = project.start(['jobs.mjs', '--port', String(await twoFreePorts())]);
    await project.says('2 nodes with the jobs of jobs.mjs: version\n');
    const { nodes, secret } = project.told;
    const [, page = ''] = /^Dashboard: (\S+)$/m.exec(dev.output) ?? [];
    expect(await (await fetch(page)).text()).toContain('<title>');
    expect((await fetch(new URL(page).origin)).status).toBe(401);
    const cluster = await lab.cluster(nodes, { secret });
    const versions = (): Promise<unknown[]> => cluster.scatter('version', undefined, { over: 'nodes' }).toArray();
    expect(await versions()).toEqual([1, 1]);

    project.save('number.mjs', 'export const number = 2;');
    await project.says('Loaded again: version\n');
    expect(await versions()).toEqual([2, 2]);

    project.save('jobs.mjs', jobs('export const = 3;'));
    await project.says('jobs.mjs cannot be loaded. The nodes keep the previous jobs.');
    // A spare process that was starting during the save may have complained first.
    expect(dev.errors).toMatch(/^jobs\.mjs:3\nexport const = 3;\n +\^\n+SyntaxError: Unexpected token '='\n/m);
    expect(await versions()).toEqual([2, 2]);

    project.save('jobs.mjs', jobs("export async function fail() {\n  throw new RangeError('on purpose');\n}"));
    await project.says('Loaded again: fail, version\n');
    expect(await failureOf(cluster.call('fail'))).toMatchObject({ code: 'job_failed' });
    await project.says('on purpose\n    at jobs.mjs:4:9\n');
    expect(dev.errors).toMatch(/^fail failed on n[12]: on purpose$/m);
    await cluster.close();

    project.save(
      'jobs.mjs',
      'export async function* rows({ n }, ctx) { ctx.log("begun"); yield { n }; yield undefined; yield 2n; throw new Error("no more"); }',
    );
    await project.says('Loaded again: rows\n');
    expect(await project.run('call', 'rows', '{"n":1}')).toEqual([
      1,
      '{"n":1}\nnull\n"2"\n',
      expect.stringMatching(/^begun\nmuster call: .*no more[^]*jobs\.mjs:1:/),
    ]);
    for (const file of ['secret', 'dev.json'])
      expect(statSync(join(project.dir, '.muster', file)).mode & 0o777).toBe(0o600);

    dev.signal('SIGINT');
    expect((await dev.gone('muster dev', 30_000)).code).toBe(0);
    expect(processesWith(lab.mark).map(({ command }) => command)).toEqual([]);
    expect(readdirSync(lab.temporary)).toEqual([]);
    expect(readdirSync(join(project.dir, '.muster')).toSorted()).toEqual(['.gitignore', 'dev', 'secret']);
  });

  it('waits for a module that cannot be loaded at first, but not at its end for one that is being loaded', async () => {
    const project = new Project('late', { 'jobs.mjs': "export { add } from './late.mjs';" });
    const dev = project.start(['jobs.mjs', '--count', '1', '--port', String(await freePort())]);
    await project.says('jobs.mjs cannot be loaded. The nodes start when it is mended.');
    expect(dev.errors).toContain('Cannot find module');
    project.save('late.mjs', 'export const add = async ({ a, b }) => a + b;');
    await project.says('1 node with the jobs of jobs.mjs: add\n');
    project.save(
      'late.mjs',
      `import { writeFileSync } from 'node:fs';
      export const add = () => undefined;
      writeFileSync(new URL('loading', import.meta.url), '');
      await new Promise(() => setInterval(() => undefined, 1_000));`,
    );
    await until('the module is being loaded', () => existsSync(join(project.dir, 'loading')));
    dev.signal('SIGTERM');
    expect((await dev.gone('muster dev', 30_000)).code).toBe(0);
  });

  it('starts all nodes anew if only the first could load the module, and ends while they wait for it', async () => {
    const port = await twoFreePorts();
    const jobs = (rest: string): string => `import { writeFileSync } from 'node:fs';
      import { connect } from 'node:net';
      export const one = async () => 1;
      const isFirstUp = await new Promise((tell) => {
        const socket = connect(${port}, '127.0.0.1', () => tell(!!socket.destroy())).on('error', () => tell(false));
      });
      ${rest}`;
    const project = new Project('half', { 'jobs.mjs': jobs("if (isFirstUp) throw new Error('not twice');") });
    const dev = project.start(['jobs.mjs', '--port', String(port)]);
    await project.says('The nodes start when it is mended.');
    const hangs = `writeFileSync(new URL('loading', import.meta.url), '');
      await new Promise(() => setInterval(() => undefined, 1_000));`;
    project.save('jobs.mjs', jobs(`if (!isFirstUp) { ${hangs} }`));
    await until('the first node loads it again', () => existsSync(join(project.dir, 'loading')));
    dev.signal('SIGINT');
    // The module has 30 s to load.
    expect((await dev.gone('muster dev', 20_000)).code).toBe(0);
    await until('no process is left', () => processesWith(lab.mark).length === 0);
    expect(readdirSync(lab.temporary)).toEqual([]);
  });

  it(
    'keeps the state of actors in --data when the number of nodes changes, also from an earlier build',
    { tags: 'long' },
    async () => {
      const counting = 'init: () => ({ count: 0 }), restore: (_, state) => state';
      const project = new Project('kept', {
        'jobs.mjs': `import { actor } from '${pathToFileURL(join(root, 'lib/muster/jobs.js')).href}';
        // The first snapshots take longer than a node that closes usually waits.
        const snapshot = (state) => new Promise((resolve) => setTimeout(resolve, state.count === 1 ? 700 : 0, state));
        export const plain = actor({ ${counting}, snapshot, isolation: 'shared', handlers: { add: async (state) => (state.count += 1) } });
        export const durable = actor({ ${counting}, snapshot, isolation: 'shared', durable: true, apply: (state) => void (state.count += 1),
          handlers: { add: async (state, _, ctx) => (ctx.record(1), state.count) } });`,
      });
      const usual = ['jobs.mjs', '--data', 'data', '--port', String(await twoFreePorts())];
      async function add(kinds: readonly string[], ...args: string[]): Promise<unknown[]> {
        const dev = project.start([...usual, ...args]);
        await project.says('Dashboard');
        const { nodes, secret } = project.told;
        const cluster = await lab.cluster(nodes, { secret });
        const calls = kinds.flatMap((kind) => Array.from('abcdef', (key) => cluster.actor(kind, key).call('add')));
        const counts = new Set(await Promise.all(calls));
        await cluster.close();
        dev.signal('SIGINT');
        await dev.gone('muster dev', 30_000);
        return [...counts];
      }
      expect(await add(['plain'], '--count', '1')).toEqual([1]);
      // Where b9d60ac has kept them.
      renameSync(join(project.dir, 'data/snapshots'), join(project.dir, 'data/n1/snapshots'));
      expect(await add(['plain', 'durable'])).toEqual([2, 1]);
      expect(await add(['plain', 'durable'], '--inspect-port', String(await freePort()))).toEqual([3, 2]);
      const refused = project.start([...usual, '--count', '1']);
      expect((await refused.gone('muster dev', 30_000)).code).toBe(2);
      expect(refused.errors).toContain('n2 has logs of durable actors, so --count must be at least 2; got 1.');
    },
  );

  it('keeps the state of actors in --data if Ctrl-C comes while its second node starts', { tags: 'long' }, async () => {
    const project = new Project('interrupted', {
      'jobs.mjs': `import { existsSync } from 'node:fs';
        import { setTimeout as sleep } from 'node:timers/promises';
        import { actor } from '${pathToFileURL(join(root, 'lib/muster/jobs.js')).href}';
        while (process.env.MUSTER_EXECUTOR.startsWith('n2/') && !existsSync(new URL('go', import.meta.url))) await sleep(20);
        export const plain = actor({ init: () => ({ count: 0 }), restore: (_, state) => state, snapshotMs: 3_600_000, stopMs: 30_000,
          snapshot: (state) => sleep(2_000, state), handlers: { add: async (state) => (state.count += 1) } });`,
    });
    const port = await twoFreePorts();
    const args = ['jobs.mjs', '--data', 'data', '--port', String(port), '--secret', lab.secretFile];
    const dev = project.start(args);
    await until('the second node starts', () => existsSync(join(project.dir, 'data/n2')), 60_000);
    const nodes = [port, port + 1].map((each) => `ws://127.0.0.1:${each}`);
    const cluster = await lab.cluster(nodes, { minNodes: 1 });
    const add = (): Promise<number> =>
      cluster.actor('plain', 'a').call('add', 1, { timeout: 10_000 }) as Promise<number>;
    const counts = [await add(), await add()];
    dev.signal('SIGINT');
    await project.says('Waiting for actors');
    project.save('go', '');
    while (dev.ending === undefined)
      await add().then(
        (count) => counts.push(count),
        () => sleep(20),
      );
    expect(counts).toEqual(counts.map((_, at) => at + 1));
    const again = project.start(args);
    await project.says('Dashboard');
    expect(await (await lab.cluster(nodes)).actor('plain', 'a').call('add')).toBeGreaterThan(counts.length);
    again.signal('SIGINT');
    await again.gone('muster dev', 60_000);
  });

  it('says that it waits for the previous run in --data, and ends at Ctrl-C meanwhile', async () => {
    const project = new Project('waiting', { 'jobs.mjs': 'export const one = async () => 1;' });
    const args = ['jobs.mjs', '--data', 'data', '--count', '1', '--port', String(await freePort())];
    const first = project.start(args);
    await project.says('Dashboard');
    // As if it took last snapshots.
    project.save('data/n1/ending', String(first.pid));
    const second = project.start(args);
    await project.says('Waiting for the nodes that use --data to end.');
    second.signal('SIGINT');
    expect((await second.gone('muster dev', 15_000)).code).toBe(0);
    first.signal('SIGINT');
    await first.gone('muster dev', 30_000);
  });

  it('says why it ends when one of its nodes is drained', async () => {
    const project = new Project('drained', { 'jobs.mjs': 'export const one = async () => 1;' });
    const dev = project.start(['jobs.mjs', '--port', String(await twoFreePorts())]);
    await project.says('2 nodes with the jobs of jobs.mjs: one\n');
    await project.run('drain', 'n2', '--nodes', project.told.nodes.join(', '));
    expect((await dev.gone('muster dev', 30_000)).code).toBe(1);
    expect(dev.errors).toBe('n2 was drained, so muster dev ends.\n');
  });

  it('shows type errors of TypeScript, which do not keep jobs from running', async () => {
    const typed = (value: string): string =>
      `export async function three(): Promise<number> {\n  return ${value};\n}\n`;
    const project = new Project('typed', {
      'jobs.ts': typed("'three'"),
      'tsconfig.json': '{ "compilerOptions": { "module": "nodenext", "target": "es2022", "types": [] } }',
      'unrelated.ts': 'export const two: number = "two";',
      'package.json': '{ "type": "module" }',
    });
    mkdirSync(join(project.dir, 'node_modules'));
    symlinkSync(join(root, 'node_modules/typescript-native'), join(project.dir, 'node_modules/typescript'));
    symlinkSync(join(root, 'node_modules/tsx-for-tests'), join(project.dir, 'node_modules/tsx'));
    const dev = project.start(['jobs.ts', '--count', '1', '--port', String(await freePort())], {
      TSX_DISABLE_CACHE: '1',
    });
    await until(
      'both have been said',
      () => /TS2322/.test(dev.errors) && dev.output.includes('jobs.ts: three\n'),
      40_000,
    );
    expect(dev.errors).toMatch(/^jobs\.ts:2:3 - error TS2322: Type 'string' is not assignable to type 'number'\.$/m);
    expect(dev.errors).not.toContain('unrelated');
    project.save('jobs.ts', typed('3'));
    await until('it is loaded again', () => dev.output.includes('Loaded again: three\n'), 40_000);
    expect(await project.run('call', 'three')).toEqual([0, '3\n', '']);
    await until('there is no error left', () => dev.output.includes('No type errors are left.\n'), 40_000);
    dev.signal('SIGINT');
    expect((await dev.gone('muster dev', 30_000)).code).toBe(0);
  });

  it('lets one debugger stop in the load and in the jobs of all executors, for longer than a lease', async () => {
    const jobs = (factor: number): string =>
      `const factor = ${factor};\nexport async function times(n) {\n  return n * factor;\n}\n`;
    const project = new Project('debugged', { 'jobs.mjs': jobs(2) });
    const [port, debugPort] = [await freePort(), await freePort()];
    const lease = 2_000;
    const dev = project.start([
      'jobs.mjs',
      '--port',
      `${port}`,
      '--inspect-port',
      `${debugPort}`,
      '--set',
      `lease=${lease},heartbeat=250`,
    ]);
    await project.says('1 node with the jobs');
    const { nodes, secret } = project.told;
    const cluster = await lab.cluster(nodes, { secret });
    using client = await Debugger.attach(debugPort);
    const stopAt = (lineNumber: number): Promise<Record<string, unknown>> =>
      client.ask('Debugger.setBreakpointByUrl', { urlRegex: 'jobs\\.mjs$', lineNumber });
    await stopAt(2);
    const products = Promise.all([cluster.call('times', 3), cluster.call('times', 4)]);
    const first = await client.valueAtPause('n');
    const held = performance.now();
    await until('more than a lease has passed', () => performance.now() - held > 1.5 * lease);
    await client.ask('Debugger.resume');
    expect(new Set([first, await client.valueAtPause('n')])).toEqual(new Set([3, 4]));
    await client.ask('Debugger.resume');
    expect(await products).toEqual([6, 8]);

    await stopAt(0);
    project.save('jobs.mjs', jobs(5));
    expect(await client.valueAtPause('1 + 1')).toBe(2);
    // Whatever is paused goes on when the debugger leaves.
    client[Symbol.dispose]();
    await project.says('Loaded again');
    expect(await cluster.call('times', 3)).toBe(15);
    await cluster.close();
    dev.signal('SIGINT');
    expect((await dev.gone('muster dev', 30_000)).code).toBe(0);
  });

  it.each([
    ['no file', [], 'Name one file'],
    ['a file that is missing', ['none.mjs'], 'There is no file none.mjs'],
    ['too many nodes', ['jobs.mjs', '--count', '17'], '--count 17: it must be a whole number from 1 to 16'],
  ])('ends with code 2 for %s, before it writes anything', async (_what, args, says) => {
    const project = new Project(`refused-${args.length}`, { 'jobs.mjs': 'export const one = async () => 1;' });
    const dev = project.start(args);
    expect((await dev.gone('muster dev', 30_000)).code).toBe(2);
    expect(dev.errors).toContain(says);
    expect(existsSync(join(project.dir, '.muster'))).toBe(false);
  });

  it('ends with code 2 when its port is in use', async () => {
    const project = new Project('taken', { 'jobs.mjs': 'export const one = async () => 1;' });
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const port = String((server.address() as AddressInfo).port);
    const dev = project.start(['jobs.mjs', '--port', port]);
    expect((await dev.gone('muster dev', 30_000)).code).toBe(2);
    expect(dev.errors).toContain(`--port ${port}: `);
  });
});

/** The first of two ports in a row that are free. */
async function twoFreePorts(): Promise<number> {
  for (;;) {
    const port = await freePort();
    const isFree = await new Promise<boolean>((resolve) => {
      const server = createServer();
      server.once('error', () => resolve(false));
      server.listen(port + 1, '127.0.0.1', () => server.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
}
