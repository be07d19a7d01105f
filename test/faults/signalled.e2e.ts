import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { freePort } from '../../packages/store/src/testing/servers.ts';
import { Cluster } from 'muster';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Child } from '../harness/child.ts';
import { Lab } from '../harness/lab.ts';
import { processesWith } from '../harness/machine.ts';
import { root } from '../harness/pages.ts';
import { until } from '../harness/wait.ts';
import { command } from '../harness/worker.ts';

const lab = new Lab({ spares: 0 });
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

/** Sends the first SIGINT of a process to it again, as npm does after Ctrl-C. */
const doubling = `--import=data:text/javascript,${encodeURIComponent(
  `process.once('SIGINT', () => setImmediate(() => process.kill(process.pid, 'SIGINT')));`,
)}`;

const ends = {
  'SIGUSR2 to all processes': () => signalAll('SIGUSR2'),
  'a Ctrl-C that comes twice': (child: Child) => void child.signal('SIGINT'),
};

function start(...words: readonly string[]): Child {
  const child = new Child(
    spawn(process.execPath, words, { cwd: lab.dir, env: lab.env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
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
async function counts(words: readonly string[], end: (child: Child) => void): Promise<unknown[]> {
  const counted = [];
  for (const last of [end, (child: Child) => void child.signal('SIGTERM')]) {
    const child = start(doubling, ...words, '--secret', lab.secretFile);
    const address = (): string => /ws:\/\/[\d.:]+/.exec(child.output)?.[0] ?? '';
    await until('it is ready', () => address() !== '', 60_000);
    counted.push(await add(address()));
    last(child);
    expect(await child.gone('the command', 60_000)).toMatchObject({ code: 0 });
  }
  return counted;
}

describe.each(Object.entries(ends))('After %s', (name, end) => {
  const data = join(lab.dir, name);

  it('muster-worker has stored its last snapshots', async () => {
    const options = ['--id', 'a', '--jobs', jobs, '--inline', '--spares', '0', '--listen', 'ws://127.0.0.1:0'];
    expect(await counts([command, ...options, '--data-dir', join(data, 'a')], end)).toEqual([1, 2]);
  });

  it('muster dev has stored its last snapshots', async () => {
    const dev = [join(root, 'packages/muster/dist/bin/muster.js'), 'dev', jobs, '--count', '1'];
    expect(await counts([...dev, '--port', String(await freePort()), '--data', data], end)).toEqual([1, 2]);
  });
});

describe('A local cluster whose jobs module exits on signals', () => {
  const options = { jobs, nodes: 1, spares: 0, inline: true };

  it('keeps its last snapshots when it is closed, and when SIGUSR2 ends its service', async () => {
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

  it('warns of a node that has died before its last snapshots', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const cluster = await Cluster.local({ ...options, dataDir: join(lab.dir, 'killed') });
    process.kill((await cluster.call('pid')) as number, 'SIGKILL');
    await cluster.close();
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('n1 has ended with SIGKILL'), { code: 'MUSTER_ACTOR' });
  });
});
