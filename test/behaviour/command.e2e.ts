import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { chmodSync, closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { spawnNode, withoutSlowLoad } from '../harness/child.ts';
import { beating, untilDead } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until, within } from '../harness/wait.ts';
import { command, jobsFile, type Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

/** Runs the command to its end. */
async function run(...args: string[]): Promise<Child> {
  const child = spawnNode([command, ...args], { env: lab.env });
  await within(`muster-worker ${args.join(' ')} has ended`, 30_000, child.ended);
  return child;
}

const refusedStarts = fileURLToPath(new URL('../fixtures/cluster/refused-starts.mjs', import.meta.url));

/** What the command says to each of these lines, and its exit code. They share a process, whose start costs more than all of them. */
async function refusals(lines: readonly (readonly string[])[]): Promise<{ errors: string; code: number }[]> {
  const words = [refusedStarts, command, JSON.stringify(lines)];
  // With a pipe, the first refusal would have the process killed 5 s later, as one whose exit hangs.
  const log = join(lab.dir, 'refusals.log');
  const file = openSync(log, 'w');
  const child = new Child(spawn(process.execPath, words, { env: lab.env, stdio: ['ignore', 'ignore', file] }));
  closeSync(file);
  await within('all have been refused', 110_000, child.ended).finally(() => child.signal('SIGKILL'));
  const parts = readFileSync(log, 'utf8').split('\0').map(withoutSlowLoad);
  return lines.map((_, at) => ({ errors: parts[2 * at] ?? '', code: Number(parts[2 * at + 1]) }));
}

const base = (): string[] => [
  '--id',
  'x',
  '--jobs',
  jobsFile,
  '--secret',
  lab.secretFile,
  '--data-dir',
  join(lab.dir, 'data-x'),
  '--spares',
  '0',
];

/** Node 22.18 and newer run TypeScript. */
const runsTypeScript = Boolean((process.features as { readonly typescript?: unknown }).typescript);

describe('muster-worker whose output nobody reads any more', () => {
  it('goes on: jobs print, it complains itself, and neither ends what runs', async () => {
    const node = await lab.node('unread');
    const cluster = await lab.cluster([node.address]);
    const beat = lab.beat();
    const running = cluster.call('nap', { ms: 1_000, beat });
    await beating(beat, 1);
    node.hangUp();
    expect(await cluster.call('print', { text: 'hello' })).toBe('printed');
    // The executor in which a job leaves an interval behind is replaced, which the node says.
    await cluster.call('leaveInterval', { beat: lab.beat() });
    expect(await cluster.call('print', { text: 'still here' })).toBe('printed');
    expect(await running).toBe('rested');
    expect(node.ending).toBeUndefined();
    await cluster.close();
  });
});

it('muster-worker says to people where it is, and where its health is told', async () => {
  const args = [command, ...base(), '--health-port', '0'];
  const node = spawnNode(args, { env: lab.env });
  await until('it is ready', () => node.output.includes('\n') || node.ending !== undefined);
  const ready =
    /^x is ready at ws:\/\/\S+, its health at (http:\S+), for up to \d+ executors, \d+ starting at a time, with \d+ jobs/;
  const [, health] = ready.exec(node.output) ?? [];
  const response = await fetch(`${health}/readyz`);
  node.signal('SIGTERM');
  expect([response.status, (await node.gone('the node', 25_000)).code]).toEqual([200, 0]);
});

describe('muster-worker asked to end', () => {
  it('by one SIGTERM lets what runs finish, refuses what comes, and exits with 0', async () => {
    const [a, b] = await lab.nodes(['a', 'b'], { args: ['--health-port', '0', '--label', 'zone=x'] });
    const cluster = await lab.cluster([a?.address ?? '', b?.address ?? '']);
    expect(cluster.nodes().map(({ labels }) => labels)).toEqual([{ zone: 'x' }, { zone: 'x' }]);
    const health = String(a?.lines('ready')[0]?.['health']);
    const probe = async (path: string): Promise<unknown> => {
      const response = await fetch(`${health}${path}`);
      return [response.status, await response.json()];
    };
    expect(await probe('/readyz')).toEqual([200, { ready: true, why: [] }]);
    const beat = lab.beat();
    const over = join(lab.dir, 'nap-is-over');
    const nap = cluster.call('nap', { ms: 0, beat, until: over }, { node: 'a' });
    await beating(beat, 1);
    // One that has not heard of it yet casts all the same.
    const late = await lab.rawCoordinator(a?.address ?? '');
    a?.signal('SIGTERM');
    await until('the node drains', () => cluster.nodes().some(({ id, state }) => id === 'a' && state === 'draining'));
    expect(await probe('/healthz')).toEqual([200, { alive: true }]);
    expect(await probe('/readyz')).toEqual([503, { ready: false, why: ['The node is draining.'] }]);
    late.cast('add');
    expect((await late.answer('exit')).code).toBe('maintenance');
    late.hangUp();
    expect(await cluster.call('where', {})).toMatchObject({ node: 'b' });
    writeFileSync(over, '');
    expect(await nap).toBe('rested');
    expect(await within('the node has ended', 25_000, a?.ended ?? Promise.reject(new Error('no node')))).toMatchObject({
      code: 0,
    });
    await cluster.close();
  });

  it('by a second SIGTERM ends at once, kills what runs, and exits with 1', async () => {
    const c = await lab.node('c');
    const cluster = await lab.cluster([c.address]);
    const beat = lab.beat();
    const spun = failureOf(cluster.call('spin', { beat }));
    await beating(beat, 1);
    c.signal('SIGTERM');
    await until('the node drains', () => cluster.nodes()[0]?.state === 'draining');
    c.signal('SIGTERM');
    // One that follows at once is taken for a copy of the first.
    const again = setInterval(() => c.signal('SIGTERM'), 100);
    void c.ended.then(() => clearInterval(again));
    await untilDead({ workers: [c], incarnation: cluster.incarnation, beat });
    expect(await within('the node has ended', 25_000, c.ended)).toMatchObject({ code: 1 });
    expect(['down', 'executor_lost']).toContain((await spun).code);
    expect(c.errors).not.toContain('has drained');
    await cluster.close();
  });
});

describe('muster-worker that cannot serve any more', () => {
  /** Its minutes pass as they are told to, and what it would look at every 5 s it looks at all the time. */
  const hurried = `
    const { setTimeout: later } = globalThis;
    const now = performance.now.bind(performance);
    let ahead = 0;
    performance.now = () => now() + ahead;
    globalThis.setTimeout = (run, ms, ...rest) => later(run, ms === 5_000 ? 50 : ms, ...rest);
    process.on('SIGUSR2', () => (ahead += 61_000));`;

  it('says why in its last line, and exits with 3', async () => {
    const [jobs, lost] = [join(lab.dir, 'lost.mjs'), join(lab.dir, 'lost')];
    const source = `
      import { existsSync } from 'node:fs';
      const look = () => existsSync(${JSON.stringify(lost)}) && process.exit(9);
      look();
      setInterval(look, 20).unref();
      export async function one() {}`;
    writeFileSync(jobs, source);
    // It notices the loss when it replaces its spare.
    const words = [command, ...base(), '--jobs', jobs, '--spares', '1'];
    const all = ['--import', `data:text/javascript,${encodeURIComponent(hurried)}`, ...words];
    const worker = spawnNode(all, { env: lab.env });
    await until('it is ready', () => worker.output.includes(' is ready '));
    writeFileSync(lost, '');
    const { code } = await until('it has ended', () => {
      // A process that is about to exit would be killed by it.
      if (!worker.errors.includes('cannot serve')) worker.signal('SIGUSR2');
      return worker.ending;
    });
    expect(code).toBe(3);
    // What has outlived the node may add a line.
    const lines = worker.errors.split('\n').filter((line) => line !== '' && !line.startsWith('The reaper '));
    expect(lines.at(-1)).toMatch(/^muster-worker: x cannot serve any more: For 60 s: /);
  });
});

describe('muster-worker with a wrong option', () => {
  const cases: readonly (readonly [string, RegExp, () => string[]])[] = [
    ['an option that there is not', /'--colour'.*see --help/, () => [...base(), '--colour', 'red']],
    ['a name that is none', /--id: Invalid node id "a b"/, () => [...base(), '--id', 'a b']],
    ['a label of nothing', /--label: Invalid label "zone="/, () => [...base(), '--label', 'zone=']],
    ['a port of somebody else', /--health-port: .*192\.0\.2\.1/, () => [...base(), '--health-port', '192.0.2.1:80']],
    ['an address that is none', /--listen: Invalid listen address "here"/, () => [...base(), '--listen', 'here']],
    ['an address without a port', /--listen: Invalid listen address/, () => [...base(), '--listen', 'ws://127.0.0.1']],
    ['an address that is not ours', /--listen: Cannot listen at/, () => [...base(), ...elsewhere]],
    ['a name to dial without a port', /--advertise: "a" must be HOST:PORT/, () => [...base(), '--advertise', 'a']],
    ['an address that others reach, without TLS', /--plaintext/, () => [...base(), '--listen', 'ws://0.0.0.0:0']],
    ['TLS without certificates', /--listen: wss:.*--tls-ca/, () => [...base(), '--listen', 'wss://127.0.0.1:0']],
    ['certificates that are not there', /--tls-ca: .*cannot be read/, () => [...base(), ...tls()]],
    ['certificates that are none', /--tls-ca: There is not the cert/, () => [...base(), ...tls(lab.secretFile)]],
    ['certificates without TLS', /--listen: .*wss:\/\//, () => [...base(), ...tls(), '--listen', 'ws://127.0.0.1:0']],
    ['a secret file that is not there', /--secret: .*cannot be read/, () => [...base(), '--secret', inLab('nothing')]],
    ['a directory for a secret', /--secret: .* is a directory/, () => [...base(), '--secret', lab.dir]],
    ['a secret that others may read', /chmod 600/, () => [...base(), '--secret', open('open', lab.secret, 0o644)]],
    ['a secret that is too short', /--secret: .*at least 16/, () => [...base(), '--secret', open('short', 'x', 0o600)]],
    ['a jobs file that is not there', /--jobs: .*it is not there/, () => [...base(), '--jobs', inLab('nothing.mjs')]],
    ['a directory for jobs', /--jobs: .* is a directory/, () => [...base(), '--jobs', lab.dir]],
    ["another node's directory", /--data-dir: .*is used by the running node/, () => [...base(), '--data-dir', owned]],
    ['a file for a directory', /--data-dir: .*it is a file/, () => [...base(), '--data-dir', lab.secretFile]],
  ];
  const owned = join(lab.dir, 'data-owner');
  let started: Promise<Worker> | undefined;
  const owner = (): Promise<Worker> => (started ??= lab.node('owner', { dataDir: owned }));
  const elsewhere = ['--plaintext', '--listen', 'ws://192.0.2.1:7101'];

  it('says what is wrong in a sentence and exits with 2', async () => {
    await owner();
    const said = await refusals(cases.map(([, , args]) => args()));
    const sentences = cases.map(([what, text], i) => [
      what,
      text.test(said[i]?.errors ?? ''),
      said[i]?.errors.trim().split('\n').length,
      said[i]?.code,
    ]);
    expect(sentences).toEqual(cases.map(([what]) => [what, true, 1, 2]));
  });

  it('ends its process with 2, also if its executors have started by then', async () => {
    const { address } = await owner();
    const { errors, ending } = await run(...base(), '--listen', address);
    expect([errors, ending?.code]).toEqual([
      expect.stringMatching(/^muster-worker: --listen: Cannot listen at.*\n$/),
      2,
    ]);
  });

  it('that is a jobs file which cannot be loaded says why and at which line, and exits with 1', async () => {
    const text = 'function fail() {\n  throw new Error("broken on purpose");\n}\nfail();\n';
    const broken = await run(...base(), '--jobs', open('broken.mjs', text, 0o644));
    expect(broken.errors).toMatch(/cannot be loaded: broken on purpose \(file:.*broken\.mjs:4\)/);
    expect(broken.ending?.code).toBe(1);
  });

  it('that is a jobs file which imports one with an error of syntax tells the file and the line of that', async () => {
    open('typo.mjs', 'export const a = 1;\nexport const b = ;\n', 0o644);
    const jobs = open('imports.mjs', "import { a } from './typo.mjs';\nexport const one = async () => a;\n", 0o644);
    expect((await run(...base(), '--jobs', jobs)).errors).toMatch(/cannot be loaded: .*typo\.mjs:2\)/);
  });

  it('that is a jobs file which never loads says so in time, and exits with 1', async () => {
    const never = open('never.mjs', 'await new Promise(() => undefined); export const one = async () => 1;', 0o644);
    // The time covers the start of the reaper too, which takes more than a second on a busy machine.
    const { errors, ending } = await run(...base(), '--jobs', never, '--load-timeout', '10000');
    expect(errors).toMatch(/The jobs module .*never\.mjs was not loaded .* within 10 s/i);
    expect(ending?.code).toBe(1);
  });

  it('is said to who embeds a node as well, by an error: Node does not give up on the await in front of it', async () => {
    const never = open('never.mjs', 'await new Promise(() => undefined); export const one = async () => 1;', 0o644);
    const script = open(
      'embeds.mjs',
      `import { startNode } from ${JSON.stringify(join(command, '../../../index.js'))};
       const node = { id: 'e', listen: 'ws://127.0.0.1:0', secret: Buffer.alloc(32, 1), pool: { loadTimeout: 500 } };
       const error = await startNode({ ...node, jobs: ${JSON.stringify(never)}, dataDir: ${JSON.stringify(join(lab.dir, 'data-e'))} }).catch((e) => e);
       console.log(error.code);`,
      0o644,
    );
    const child = spawnNode([script], { env: lab.env });
    expect(await within('it has ended', 25_000, child.ended)).toMatchObject({ code: 0 });
    expect(child.output.trim()).toBe('unavailable');
  });

  it.skipIf(runsTypeScript)('that is a TypeScript file, on a Node that cannot run it, says what to do', async () => {
    const { errors, ending } = await run(
      ...base(),
      '--jobs',
      open('jobs.ts', 'export const one = async (): Promise<number> => 1;', 0o644),
    );
    expect(errors).toMatch(/jobs\.ts .*cannot run this TypeScript by itself; run "npm install -D tsx"/);
    expect(ending?.code).toBe(1);
  });

  function tls(ca = inLab('nothing')): string[] {
    return ['--tls-ca', ca, '--tls-cert', lab.secretFile, '--tls-key', lab.secretFile];
  }

  function inLab(name: string): string {
    return join(lab.dir, name);
  }

  function open(name: string, text: string, mode: number): string {
    const path = inLab(name);
    writeFileSync(path, text);
    chmodSync(path, mode);
    return path;
  }
});

describe('muster-worker', () => {
  it('prints its constants and its tree as they would be, its help, and its version', async () => {
    const [config, help, version, tree] = await Promise.all([
      run('--config', '--set', 'lease=2000'),
      run('--help'),
      run('--version'),
      run(...base(), '--describe', '--lane', 'images=4'),
    ]);
    expect(tree.output).toMatch(/^node x: .*\n├─ executors [^]*│ {2}├─ images [^]*\n└─ listener/);
    expect(JSON.parse(config.output)).toMatchObject({ lease: 2_000, heartbeat: 1_000 });
    expect(help.output).toContain('--jobs FILE');
    const manifest = JSON.parse(readFileSync(join(command, '../../../../../package.json'), 'utf8')) as {
      version: string;
    };
    expect(version.output.trim()).toBe(manifest.version);
    expect([config, help, version, tree].map(({ ending }) => ending?.code)).toEqual([0, 0, 0, 0]);
  });

  it('says in the line that it is ready with how many jobs it is', async () => {
    const said = async (source: string, ...args: string[]): Promise<string> => {
      const jobs = join(lab.dir, 'counted.mjs');
      writeFileSync(jobs, source);
      const all = [command, ...base(), '--jobs', jobs, ...args];
      const worker = spawnNode(all, { env: lab.env });
      const line = await until('it is ready', () => /^.* is ready .*(?=\n)/m.exec(worker.output)?.[0]);
      worker.signal('SIGTERM');
      await worker.ended;
      return line;
    };
    expect(await said('export async function one() {}')).toMatch(/ with 1 job: one$/);
    expect(await said('export async function a() {} export async function b() {}', '--objects', '64MiB')).toMatch(
      / with 2 jobs: a, b$/,
    );
  });

  it('does not start for a module with no job, a default export, or a job that no caller could use', async () => {
    const cases = [
      ['export const x = 1;', 'exports no jobs; export async functions or async generators by name'],
      ['export default 1;', 'has a default export; export jobs by name'],
      ['export async function inspect() {}', '"inspect" cannot be the name of a job'],
    ] as const;
    const lines = cases.map(([source], at) => {
      const jobs = join(lab.dir, `refused-${at}.mjs`);
      writeFileSync(jobs, source);
      return [...base(), '--jobs', jobs];
    });
    expect(await refusals(lines)).toEqual(
      cases.map(([, says]) => ({ errors: expect.stringContaining(says) as string, code: 1 })),
    );
  });

  it('takes its secret from standard input', async () => {
    const args = [...base(), '--secret', '-', '--json'];
    const child = spawn(process.execPath, [command, ...args], { stdio: ['pipe', 'pipe', 'pipe'], env: lab.env });
    const worker = new Child(child);
    child.stdin.end(`${lab.secret}\n`);
    const ready = await until('it is ready', () => /^.*"event":"ready".*(?=\n)/m.exec(worker.output)?.[0]);
    const cluster = await lab.cluster([(JSON.parse(ready) as { address: string }).address]);
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    await cluster.close();
    worker.signal('SIGTERM');
    expect((await worker.ended).code).toBe(0);
  });
});
