import { testFolder } from '@muster/rigs/cleanup';
import { isAlive, until } from '@muster/testkit/chaos';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lacks } from '@muster/rigs/servers';
import { spawnNode } from '../harness/child.ts';
import { jobsFile } from '../harness/worker.ts';

const command = fileURLToPath(new URL('../../lib/testkit/bin/muster-chaos.js', import.meta.url));

/** What the command says, and how it ended. */
async function chaos(...args: string[]): Promise<{ code: number; out: string }> {
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [command, ...args], {
      timeout: 400_000,
      killSignal: 'SIGKILL',
    });
    return { code: 0, out: stdout };
  } catch (error) {
    const { code = 1, stdout = '' } = error as { code?: number; stdout?: string };
    return { code, out: stdout };
  }
}

/** Opens a lab, says what belongs to it, and waits to be killed. */
const waitingLab = `
  import { chaosLab } from '@muster/testkit/chaos';
  const lab = await chaosLab({ nodes: 1, jobs: ${JSON.stringify(jobsFile)} });
  await lab.startObjectServer();
  const pids = [lab.node('n1').pid, lab.node('n1').reaper, lab.coordinator.pid, lab.objectServer.pid];
  console.log(JSON.stringify({ dir: lab.dir, pids }));
`;

it('A lab whose process is killed takes all that it has started with it', async () => {
  const words = ['--input-type=module', '-e', waitingLab];
  const cwd = fileURLToPath(new URL('.', import.meta.url));
  const child = spawnNode(words, { cwd });
  onTestFinished(() => void child.signal('SIGKILL'));
  await until('the lab is open', () => child.output.endsWith('\n'), 50_000);
  const { dir, pids } = JSON.parse(child.output) as { dir: string; pids: number[] };
  expect(pids.filter(isAlive)).toEqual(pids);
  child.signal('SIGKILL');
  await until('nothing of it is left', () => !pids.some(isAlive) && !existsSync(dir), 20_000);
});

describe('The command', () => {
  it('runs scenarios by seed, says what cannot be tried, and draws what happened', { timeout: 180_000 }, async () => {
    const dir = testFolder('muster-chaos-report-');
    const page = join(dir, 'report.html');
    const names = 'coordinator-killed,agent-and-reaper-killed,link-sliced';
    const { code, out } = await chaos('--scenario', names, '--seed', '7', '--report', page);
    expect(out).toContain('3 runs in');
    expect(out).toMatch(/, 0 failed, 0 not run, \d not judged/);
    // What was late because the machine has other things to do has not passed.
    expect({ code, out }).toEqual({ code: out.includes(' 0 not judged') ? 0 : 1, out });
    expect(out).toMatch(/^coordinator-killed +1 +[01] +kill coordinator +\d+ ms +\d+ ms +1000 ms/m);
    expect(out).toContain('skipped: clocks that drift');
    const html = readFileSync(page, 'utf8');
    expect(html.match(/<svg/g)).toHaveLength(3);
    expect(html).toMatch(/SIGKILL to process \d+/);
    expect(html).not.toMatch(/(src|href)=/);
  });

  it('kills the parts of a batch, and finds a planted bug', { timeout: 900_000 }, async () => {
    const { code, out } = await chaos('--scenario', 'batch-catalog-killed', '--seed', '7');
    expect(out).toMatch(/^batch-catalog-killed +1 +[01] .*catalog/m);
    expect({ code, out }).toEqual({ code: out.includes(' 0 not judged') ? 0 : 1, out });
    const planted = await chaos('--planted', '--scenario', 'batch-catalog-killed', '--seed', '7');
    expect(planted.out).toContain('batch-catalog-killed (seed 7): caught: the catalog forgets');
    expect(planted.out).toContain('after it had acknowledged it');
    expect(planted.code).toBe(0);
  });

  it('finds all money of a bank on each log store', { timeout: 450_000 }, async () => {
    const stores = ['lmdb', ...['redis', 'nats'].filter((store) => !lacks(`${store}-server`))];
    const { code, out } = await chaos('--scenario', stores.map((store) => `bank-${store}`).join(), '--beside', '3');
    expect(out).toMatch(new RegExp(String.raw`${stores.length} runs in \d+ s, 0 failed, 0 not run`));
    expect({ code, out }).toEqual({ code: out.includes(' 0 not judged') ? 0 : 1, out });
  });

  it('loses no queued job and lets none overlap, and finds a queue that forgets', { timeout: 900_000 }, async () => {
    const { code, out } = await chaos('--scenario', 'queue-killed', '--count', '300');
    expect(out).toMatch(/1 runs in \d+ s, 0 failed, 0 not run/);
    expect({ code, out }).toEqual({ code: out.includes(' 0 not judged') ? 0 : 1, out });
    const planted = await chaos('--planted', '--scenario', 'queue-killed');
    expect(planted.out).toContain('queue-killed (seed 1): caught: the queue forgets');
    expect(planted.out).toMatch(/is lost|ran after/);
  });

  it('refuses a scenario that it does not know', async () => {
    expect((await chaos('--scenario', 'earthquake')).code).toBe(2);
    expect((await chaos('--runs', 'some')).code).toBe(2);
    expect((await chaos('--count', '5')).code).toBe(2);
    expect((await chaos('--scenario', 'queue-lmdb', '--job', 'thumbnail')).code).toBe(2);
    expect((await chaos('--beside', '0')).code).toBe(2);
    expect((await chaos('--planted', '--scenario', 'coordinator-killed')).code).toBe(2);
  });
});
