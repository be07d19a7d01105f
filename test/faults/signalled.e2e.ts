import { type Child, processesWith } from '@muster/testkit/chaos';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { freePort } from '@muster/rigs/servers';
import { Cluster } from 'muster';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { failureOf, until } from '../harness/wait.ts';
import { command } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const jobs = join(root, 'test/fixtures/jobs/exits-on-signals.mjs');

/** As nodemon does. */
function signalAll(signal: NodeJS.Signals): void {
  for (const { pid } of processesWith(lab.mark)) {
    try {
      process.kill(pid, signal);
    } catch {
      // It has ended meanwhile.
    }
  }
}

const preload = (code: string): string => `--import=data:text/javascript,${encodeURIComponent(code)}`;

/** Listens once as tsx does: only after the command has begun to, and hidden from `listeners`. */
const hidden = (signal: string, listener: string): string =>
  preload(`const [hear, { listeners }] = [${listener}, process];
    process.listeners = (name) => listeners.call(process, name).filter((one) => one !== hear);
    const waiting = setInterval(() => process.listenerCount('${signal}') > 0 && (clearInterval(waiting), process.once('${signal}', hear)), 1);`);

interface Ending {
  /** What stands between `node` and the command. */
  readonly before: readonly string[];
  readonly end: (child: Child) => unknown;
}

const terminate: Ending = { before: [], end: (child) => child.signal('SIGTERM') };

const endings: Readonly<Record<string, Ending>> = {
  'SIGUSR2 to all processes': { before: [], end: () => signalAll('SIGUSR2') },
  'a Ctrl-C that comes twice': {
    // As npm passes it on.
    before: [hidden('SIGINT', `() => setImmediate(() => process.kill(process.pid, 'SIGINT'))`)],
    end: (child) => child.signal('SIGINT'),
  },
  'a SIGTERM on which a tracer exits': {
    ...terminate,
    before: [preload(`process.on('SIGTERM', () => process.exit(0));`)],
  },
};

function start(...words: readonly string[]): Child {
  const child = spawnNode(words, { cwd: lab.dir, env: lab.env });
  onTestFinished(() => void child.signal('SIGTERM'));
  return child;
}

async function add(address: string): Promise<unknown> {
  const cluster = await lab.cluster([address]);
  return cluster
    .actor('counter', 'a')
    .call('add')
    .finally(() => cluster.close());
}

/** Starts a command twice, and returns what its actor has counted. */
async function counts(words: readonly string[], ending: Ending): Promise<unknown[]> {
  const counted = [];
  for (const { before, end } of [ending, terminate]) {
    const child = start(...before, ...words, '--secret', lab.secretFile);
    const address = (): string => /ws:\/\/[\d.:]+/.exec(child.output)?.[0] ?? '';
    await until('it is ready', () => address() !== '', 60_000);
    counted.push(await add(address()));
    end(child);
    expect(await child.gone('the command', 60_000)).toMatchObject({ code: 0 });
  }
  return counted;
}

describe.each(Object.entries(endings))('After %s', (name, ending) => {
  const data = join(lab.dir, name);

  it('muster-worker has stored its last snapshots', async () => {
    const options = ['--id', 'a', '--jobs', jobs, '--inline', '--spares', '0', '--listen', 'ws://127.0.0.1:0'];
    expect(await counts([command, ...options, '--data-dir', join(data, 'a')], ending)).toEqual([1, 2]);
  });

  it('muster dev has stored its last snapshots', { tags: 'long' }, async () => {
    const dev = [join(root, 'lib/cli/bin/muster.js'), 'dev', jobs, '--count', '1'];
    expect(await counts([...dev, '--port', String(await freePort()), '--data', data], ending)).toEqual([1, 2]);
  });
});

describe('A local cluster whose jobs module exits on signals', () => {
  const options = { jobs, nodes: 1, spares: 0, inline: true };

  it('keeps its last snapshots when it is closed, and when SIGUSR2 ends its service', { tags: 'long' }, async () => {
    const script = join(root, 'test/fixtures/cluster/counting.mjs');
    const counted = [];
    for (const how of ['close', 'stay', 'close']) {
      const service = start(script, JSON.stringify({ ...options, dataDir: join(lab.dir, 'local') }), how);
      await until('it has counted', () => service.output.includes('\n'), 60_000);
      counted.push(Number(service.output));
      if (how === 'stay') signalAll('SIGUSR2');
      await service.gone('the service', 60_000);
    }
    expect(counted).toEqual([1, 2, 3]);
  });

  it.each([
    ['SIGKILL', async (cluster: Cluster) => process.kill((await cluster.call('pid')) as number, 'SIGKILL')],
    ['exit code 3', (cluster: Cluster) => failureOf(cluster.call('exit'))],
    [
      'exit code 1',
      async (cluster: Cluster) => (await cluster.call('failLate'), cluster.actor('endless', 'a').call('look')),
    ],
  ])('warns of a node that has ended with %s before its last snapshots', async (how, end) => {
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const cluster = await Cluster.local({ ...options, output: false, dataDir: join(lab.dir, how) });
    await end(cluster);
    await cluster.close();
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(`n1 has ended with ${how}`), { code: 'MUSTER_ACTOR' });
  });
});

it('The listener of tsx still hears a signal, or tsx would kill the node', async () => {
  // The 30 ms that tsx itself waits would be too short on a busy machine.
  const tsx = hidden('SIGTERM', `() => console.log('heard')`);
  const node = start(tsx, command, '--id', 'b', '--jobs', jobs, '--secret', lab.secretFile, '--spares', '0');
  await until('it is ready', () => node.output.includes('is ready'), 60_000);
  node.signal('SIGTERM');
  await node.gone('the node', 60_000);
  expect(node.output).toContain('heard');
});

it('muster-worker reload does not kill a service with a node of its own', async () => {
  const dataDir = join(lab.dir, 'embedded');
  const options = { id: 'c', jobs, secret: lab.secret, dataDir, listen: 'ws://127.0.0.1:0', pool: { spares: 0 } };
  const muster = JSON.stringify(pathToFileURL(join(root, 'lib/muster/index.js')).href);
  const code = `process.on('SIGHUP', () => process.exit(1)); import(${muster}).then(({ startNode }) => startNode(${JSON.stringify(options)})).then(() => console.log('ready'))`;
  const service = start('--eval', code);
  await until('it is ready', () => service.output.includes('ready'), 60_000);
  const reload = start(command, 'reload', '--data-dir', dataDir);
  expect(await reload.gone('the command', 60_000)).toMatchObject({ code: 2 });
  expect([reload.errors, service.ending]).toEqual([expect.stringContaining('Use muster reload'), undefined]);
});

it('muster-worker reload refuses a node of Cluster.local, which would not reload', async () => {
  const dataDir = join(lab.dir, 'local');
  await using _ = await Cluster.local({ jobs, nodes: 1, output: false, dataDir });
  const reload = start(command, 'reload', '--data-dir', join(dataDir, 'n1'));
  expect(await reload.gone('the command', 60_000)).toMatchObject({ code: 2 });
  expect(reload.errors).toContain('Use muster reload');
});

it('The log of a node that exits at once has its last line', async () => {
  const node = start(command, '--id', 'd', '--jobs', jobs, '--secret', lab.secretFile, '--spares', '0', '--inline');
  await until('it is ready', () => node.output.includes('is ready'), 60_000);
  const cluster = await lab.cluster([/ws:\/\/[\d.:]+/.exec(node.output)?.[0] ?? '']);
  await failureOf(cluster.call('lastWords'));
  await cluster.close();
  expect(await node.gone('the node', 60_000)).toMatchObject({ code: 7 });
  await until('its last line is read', () => node.errors.includes('line 60 '), 30_000);
});
