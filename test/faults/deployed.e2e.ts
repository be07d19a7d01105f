import { Child } from '@muster/testkit/chaos';
import { spawn, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { lacksFullDisk, withLargestFile } from '../../packages/store/test/full-disk.ts';
import { lacks } from '@muster/rigs/servers';
import { Cgroup, hasCgroup } from '@muster/testkit/cgroup';
import { Lab } from '../harness/lab.ts';
import { skipsFor } from '../harness/skips.ts';
import { failureOf, until } from '../harness/wait.ts';
import { command, jobsFile } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const jobs = fileURLToPath(new URL('../fixtures/jobs/deployed.mjs', import.meta.url));
const objects = fileURLToPath(new URL('../../lib/store/bin/muster-objects.js', import.meta.url));

interface Surroundings {
  /** A command that runs the node's. */
  readonly within?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  readonly secretFile?: string;
  readonly dataDir?: string;
}

let nodes = 0;

/** Starts a node as an operator does. */
function launch({ within = [], args = [], env, ...files }: Surroundings = {}): Child {
  nodes += 1;
  const { secretFile = lab.secretFile, dataDir = join(lab.dir, `data-${nodes}`) } = files;
  const own = ['--id', `n${nodes}`, '--jobs', jobs, '--secret', secretFile, '--data-dir', dataDir];
  const [program = '', ...words] = [...within, process.execPath, command, ...own, '--spares', '0', ...args];
  const child = spawn(program, words, { cwd: lab.dir, env: { ...lab.env, ...env }, stdio: ['pipe', 'pipe', 'pipe'] });
  child.stdin.on('error', () => undefined).end('\n');
  return new Child(child);
}

/** Resolves with the address of a node that is ready. */
async function addressOf(node: Child): Promise<string> {
  await until('the node is ready', () => / is ready at /.test(node.output) || node.ending !== undefined, 40_000);
  const [, address] = / is ready at ([^\s,]+)/.exec(node.output) ?? [];
  if (address === undefined) throw new Error(`The node has said: ${node.errors}`);
  return address;
}

/** Calls `use` with a cluster of one such node, and ends both. */
async function withNode<T>(
  surroundings: Surroundings,
  use: (cluster: Awaited<ReturnType<Lab['cluster']>>, node: Child) => Promise<T>,
): Promise<T> {
  const node = launch(surroundings);
  try {
    const cluster = await lab.cluster([await addressOf(node)]);
    const result = await use(cluster, node);
    await cluster.close();
    return result;
  } finally {
    stop(node, surroundings);
    await node.gone('the node', 25_000);
  }
}

/** Asks a node to end. In a container that is the first process, which `unshare` has started and waits for. */
function stop(node: Child, { within }: Surroundings): void {
  if (within !== inContainer) return void node.signal('SIGTERM');
  process.kill(Number(childrenOf(node.pid)[0]), 'SIGTERM');
}

function childrenOf(pid: number): string[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').split(' ').filter(Boolean);
}

const works = ([program = '', ...args]: readonly string[]): boolean => spawnSync(program, args).status === 0;

const inContainer = ['unshare', '--pid', '--fork', '--kill-child=SIGTERM', '--mount-proc'];
const asStranger = ['setpriv', '--reuid=54321', '--regid=54321', '--groups=54321,2000'];
const lacksNamespaces = skipsFor(!works([...inContainer, 'true']) && 'No PID namespace can be made: run as root.');
const lacksUsers = skipsFor(
  !works([...asStranger, process.execPath, '--check', command]) &&
    'No other user can run a node: run as root, with a Node and a project that all users may read.',
);
const lacksCgroups = skipsFor(!(hasCgroup('memory') && hasCgroup('pids')) && 'No cgroup can be made: run as root.');

describe('The environment of jobs', () => {
  const env = { DATABASE_URL: 'postgres://db', CLUSTER_SECRET: lab.secret, FROM_BOTH: 'set before' };

  it('is that of the node with the variables of --env-file, and without the secret of the cluster', async () => {
    const file = join(lab.dir, 'variables');
    writeFileSync(file, 'FROM_FILE="a value"\nFROM_BOTH=of the file\n');
    const seen = await withNode({ env, args: ['--env-file', file] }, (cluster) => cluster.call('variables'));
    expect(seen).toMatchObject({ DATABASE_URL: 'postgres://db', FROM_FILE: 'a value', FROM_BOTH: 'set before' });
    expect(Object.values(seen as object)).not.toContain(lab.secret);
  });

  it.each([
    ['DATABASE_URL,PATH', ['DATABASE_URL', 'MUSTER_EXECUTOR', 'PATH']],
    ['none', ['MUSTER_EXECUTOR']],
  ])('has with --env %s only the variables that are named', async (names, expected) => {
    const seen = await withNode({ env, args: ['--env', names] }, (cluster) => cluster.call('variables'));
    expect(Object.keys(seen as object).toSorted()).toEqual(expected);
  });

  it.each([
    ['--node-options', (options: string) => ({ args: ['--node-options', options] }), 'undefined'],
    ['NODE_OPTIONS', (options: string) => ({ env: { NODE_OPTIONS: options } }), 'yes'],
  ])('comes with the modules that %s loads first from the directory of the node', async (_, given, inPrograms) => {
    writeFileSync(join(lab.dir, 'tracer.cjs'), "globalThis.preloaded = 'yes';");
    const seen = await withNode(given('--require ./tracer.cjs'), (cluster) => cluster.call('preloaded'));
    expect(seen).toEqual(['yes', inPrograms]);
  });
});

describe('A secret', () => {
  const mounted = join(lab.dir, 'mounted');
  const start = (mode: number, owner: number): Child => {
    const dataDir = join(lab.dir, `of-stranger-${mode}-${owner}`);
    chmodSync(lab.dir, 0o755);
    writeFileSync(mounted, lab.secret);
    chownSync(mounted, owner, 2_000);
    chmodSync(mounted, mode);
    mkdirSync(dataDir);
    chownSync(dataDir, 54_321, 54_321);
    return launch({ within: asStranger, secretFile: mounted, dataDir, env: { TMPDIR: dataDir } });
  };

  it.skipIf(lacksUsers).each([0o440, 0o444, 0o644])(
    'that belongs to root is accepted with mode %o, as container platforms mount it',
    async (mode) => {
      const node = start(mode, 0);
      await addressOf(node);
      node.signal('SIGTERM');
      expect((await node.gone('the node', 25_000)).code).toBe(0);
      expect(node.errors).not.toContain('can read the secret');
    },
  );

  it.skipIf(lacksUsers)('that belongs to the node and is open to all users is refused', async () => {
    const node = start(0o644, 54_321);
    expect((await node.gone('the node', 25_000)).code).toBe(2);
    expect(node.errors).toContain(`chmod 600 ${mounted}`);
  });
});

describe('A signal', () => {
  /** A process and all its descendants. */
  const tree = (pid: number): number[] => [pid, ...childrenOf(pid).flatMap((child) => tree(Number(child)))];

  it.each(['SIGINT', 'SIGTERM'] as const)('%s to all processes of a node lets its jobs finish', async (signal) => {
    const node = launch();
    const cluster = await lab.cluster([await addressOf(node)]);
    const onProgress = (): void => {
      for (const pid of tree(node.pid)) process.kill(pid, signal);
    };
    expect(await cluster.call('nap', { ms: 500 }, { onProgress })).toBe('rested');
    expect((await node.gone('the node', 25_000)).code).toBe(0);
    await cluster.close();
  });

  it('SIGHUP that comes while a node starts makes it load its jobs once more', async () => {
    const node = launch({ args: ['--json'] });
    await until('it listens for signals', () => listensFor(node.pid, 1));
    node.signal('SIGHUP');
    await until('it has loaded its jobs again', () => node.output.includes('"event":"jobs-reloaded"'), 40_000);
    node.signal('SIGTERM');
    expect((await node.gone('the node', 25_000)).code).toBe(0);
  });

  it('SIGTERM ends a node with code 0 although its log cannot be written, and a failed start with code 2', async () => {
    const within = ['sh', '-c', 'exec "$@" 2>/dev/full', 'sh'];
    const node = launch({ within });
    const taken = launch({ within, args: ['--lane', 'unused=1', '--listen', await addressOf(node)] });
    expect((await taken.gone('the second node', 25_000)).code).toBe(2);
    node.signal('SIGTERM');
    expect((await node.gone('the node', 25_000)).code).toBe(0);
  });

  it.skipIf(lacksFullDisk())('a line of the log that a full disk has torn does not join the next one', async () => {
    const file = join(lab.dir, 'torn.log');
    const node = launch({ within: ['sh', '-c', 'exec "$@" 2>>torn.log', 'sh'], args: ['--jobs', jobsFile] });
    const cluster = await lab.cluster([await addressOf(node)]);
    await cluster.call('add', { a: 1, b: 2 });
    const most = statSync(file).size + 500;
    const fill = async (): Promise<void> => {
      await cluster.call('saysMuch', { lines: 1 });
      await until('the disk is full', () => statSync(file).size === most);
      await cluster.call('saysMuch', { lines: 0 });
    };
    await withLargestFile(most, fill, node.pid);
    await cluster.close();
    node.signal('SIGTERM');
    await node.gone('the node', 25_000);
    expect(readFileSync(file, 'latin1').slice(most - 1)).toMatch(/^x\n\d\d:/);
  });

  it('a failed start ends although nobody reads the full pipe of its error', async () => {
    const within = ['sh', '-c', 'mkfifo full; exec 2<>full; head -c 65536 /dev/zero >&2; exec "$@"', 'sh'];
    writeFileSync(join(lab.dir, 'broken.mjs'), 'throw new Error("no database");');
    const node = launch({ within, args: ['--jobs', join(lab.dir, 'broken.mjs')] });
    expect((await node.gone('the node', 25_000)).code).not.toBe(0);
  });

  it('a descriptor that was not passed is refused, although Node has one with that number', async () => {
    const nodes = [3, 4, 5, 6, 7].flatMap((fd) => [
      launch({ secretFile: `/dev/fd/${fd}` }),
      launch({ args: ['--json-fd', `${fd}`] }),
    ]);
    nodes.push(launch({ args: ['--tls-ca', '/dev/fd/4', '--tls-cert', 'a.pem', '--tls-key', 'a.key'] }));
    for (const node of nodes) {
      expect((await node.gone('the node', 40_000)).code).toBe(2);
      expect(node.errors).toContain('no file is open under this number');
    }
  });

  it('SIGTERM that comes while a node starts ends it', async () => {
    const node = launch();
    await until('it listens for signals', () => listensFor(node.pid, 1));
    node.signal('SIGTERM');
    expect(await node.gone('the node', 25_000)).toMatchObject({ code: 0 });
    expect(node.output).toBe('');
  });

  it.skipIf(lacks('script', 'apt-get install bsdutils'))('SIGHUP from its closed terminal ends a node', async () => {
    const pidFile = join(lab.dir, 'pid');
    const line = `echo $$ > ${pidFile}; exec "$NODE" "${command}" --id tty --jobs "${jobs}" --secret "${lab.secretFile}" --data-dir "${lab.dir}/tty"`;
    const env = { ...lab.env, NODE: process.execPath, SHELL: '/bin/sh' };
    const terminal = new Child(
      spawn('script', ['--quiet', '--command', line, '/dev/null'], { env, stdio: ['pipe', 'pipe', 'pipe'] }),
    );
    await addressOf(terminal);
    const pid = Number(readFileSync(pidFile, 'utf8'));
    terminal.signal('SIGKILL');
    await until('the node has ended', () => !isAlive(pid));
  });

  /** Whether the process has a handler for a signal. */
  function listensFor(pid: number, signal: number): boolean {
    const [, mask = '0'] = /^SigCgt:\s*(\S+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1')) ?? [];
    return ((BigInt(`0x${mask}`) >> BigInt(signal - 1)) & 1n) === 1n;
  }

  function isAlive(pid: number): boolean {
    try {
      return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'latin1'));
    } catch {
      return false;
    }
  }
});

describe.skipIf(lacksNamespaces)('In a container', () => {
  /** Runs the rest of the command after a script has mounted something. */
  const mounted = (script: string): string[] => ['unshare', '--mount', 'sh', '-c', `${script} && exec "$@"`, 'sh'];

  it('a node that is the first process leaves no ended process behind', async () => {
    const zombies = await withNode({ within: inContainer }, async (cluster, node) => {
      for (let n = 0; n < 5; n += 1) {
        const cancel = new AbortController();
        const running = cluster.call('convert', undefined, { signal: cancel.signal, onProgress: () => cancel.abort() });
        await failureOf(running);
      }
      let left: unknown;
      const looks = async (): Promise<boolean> => (left = await cluster.call('zombies')) === 0;
      for (const end = performance.now() + 10_000; !(await looks()) && performance.now() < end;);
      expect(node.errors).not.toContain('process table');
      return left;
    });
    expect(zombies).toBe(0);
  });

  it('a node that is the first process drains on SIGTERM, and its exit code is that of the container', async () => {
    const node = launch({ within: inContainer });
    const cluster = await lab.cluster([await addressOf(node)]);
    const onProgress = (): void => stop(node, { within: inContainer });
    expect(await cluster.call('nap', { ms: 300 }, { onProgress })).toBe('rested');
    expect((await node.gone('the container', 25_000)).code).toBe(0);
    await cluster.close();
  });

  it('a node that is the first process writes to the descriptor of --json-fd', async () => {
    const within = ['sh', '-c', 'exec "$@" 3>&1 >/dev/null', 'sh', ...inContainer];
    const node = launch({ within, args: ['--json-fd', '3'] });
    await until('it says that it is ready', () => node.output.includes('"event":"ready"'), 40_000);
    stop(node, { within: inContainer });
    expect((await node.gone('the container', 25_000)).code).toBe(0);
  });

  it.each([
    ['a node', [command, '--id', 'first', '--jobs', jobs, '--data-dir', join(lab.dir, 'first')]],
    ['an object server', [objects, '--name', 'first']],
  ])('%s that is the first process ends on a SIGTERM that comes while it starts', async (_, args) => {
    const signalled = `process.on('newListener', (name) => {
      if (name === 'SIGTERM') queueMicrotask(() => process.kill(process.pid, name));
    });`;
    const early = ['--import', `data:text/javascript,${encodeURIComponent(signalled)}`];
    const [program, ...words] = [...inContainer, process.execPath, ...early, ...args, '--secret', lab.secretFile];
    const container = new Child(spawn(program ?? '', words, { env: lab.env, stdio: ['ignore', 'pipe', 'pipe'] }));
    const { code } = await container.gone('the container', 25_000);
    expect([0, 143]).toContain(code); // 143: the signal has ended it before it listened.
    expect([container.output, container.errors]).toEqual(['', '']);
  });

  it.skipIf(lacksUsers)(
    'a node runs as a user without a name, on a read-only disk, with 64 MiB of shared memory and without a shell',
    async () => {
      const [dataDir, empty] = [join(lab.dir, 'volume'), join(lab.dir, 'empty')];
      chmodSync(lab.dir, 0o755);
      mkdirSync(dataDir);
      chownSync(dataDir, 54_321, 54_321);
      writeFileSync(empty, '');
      const script = [
        `mount --bind "${dataDir}" "${dataDir}"`,
        'mount -t tmpfs -o size=64m none /dev/shm',
        'mount -o remount,bind,ro /',
        `mount --bind "${empty}" "$(readlink -f /bin/sh)"`,
      ].join(' && ');
      const secretFile = join(dataDir, 'secret');
      writeFileSync(secretFile, lab.secret, { mode: 0o600 });
      chownSync(secretFile, 54_321, 54_321);
      const surroundings = {
        within: [...mounted(script), ...asStranger],
        args: ['--limit', 'files=256'],
        env: { TMPDIR: dataDir },
        secretFile,
        dataDir,
      };
      expect(await withNode(surroundings, (cluster) => cluster.call('nap', { ms: 1 }))).toBe('rested');
    },
  );
});

it.skipIf(lacksCgroups)('A node in a cgroup has as many executors as fit', async () => {
  const [memory, pids] = [new Cgroup('memory'), new Cgroup('pids')];
  try {
    memory.limit(700 * 2 ** 20);
    pids.limit(160);
    const within = ['/bin/sh', '-c', 'until [ -e "$0" ]; do sleep 0.05; done; exec "$@"', join(lab.dir, 'enclosed')];
    const node = launch({ within });
    for (const group of [memory, pids]) group.add([node.pid]);
    writeFileSync(join(lab.dir, 'enclosed'), '');
    await addressOf(node);
    expect(node.output).toMatch(/ for up to 6 executors, \d+ starting at a time, with 8 jobs: /);
    node.signal('SIGTERM');
    expect((await node.gone('the node', 25_000)).code).toBe(0);
  } finally {
    memory.close();
    pids.close();
  }
});

it.skipIf(lacksCgroups)('A file in memory that a job has left is not counted for the next one', async () => {
  const path = join('/dev/shm', `muster-test-${process.pid}`);
  const mebi = 2 ** 20;
  const args = ['--executors', '1', '--spares', '1', '--limit', 'memory=160MiB'];
  try {
    const held = await withNode({ args }, async (cluster) => {
      await cluster.call('leaveFile', { path, mebibytes: 70 });
      return cluster.call('hold', { bytes: 60 * mebi });
    });
    expect(held).toBe(60 * mebi);
  } finally {
    rmSync(path, { force: true });
  }
});
