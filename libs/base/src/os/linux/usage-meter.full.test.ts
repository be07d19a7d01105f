import { spawn } from 'node:child_process';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startOf } from './proc.ts';
import { UsageMeter } from './usage-meter.ts';

/** Bytes that the shell holds. */
const size = 40_000_000;

it('Memory that a process shares with those that it has forked counts once', async () => {
  // A shell forks for each part in parentheses, and again for the program in it.
  const script = 'text=$(head -c 40000000 /dev/zero | tr "\\0" a); (sleep 60; :) & (sleep 60; :) & read -r line';
  const shell = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'inherit', 'inherit'], detached: true });
  const { pid = 0 } = shell;
  onTestFinished(() => void process.kill(-pid, 'SIGKILL'));
  const meter = new UsageMeter({ pid, start: startOf(pid), marker: '' });
  const { memory, ownMemory = 0 } = await vi.waitUntil(
    () => {
      const usage = meter.read();
      return usage?.processes === 4 && usage.memory > 3 * size && usage;
    },
    { timeout: 15_000 },
  );
  expect(ownMemory).toBeGreaterThan(size);
  expect(ownMemory).toBeLessThan(memory / 2);
});

it('The processor time of the main thread is without that of other threads', async () => {
  const script = `new Worker('for (;;);', { eval: true })`;
  const child = spawn(process.execPath, ['-e', `const { Worker } = require('node:worker_threads'); ${script}`]);
  const { pid = 0 } = child;
  onTestFinished(() => void child.kill('SIGKILL'));
  const meter = new UsageMeter({ pid, start: startOf(pid), marker: '' });
  const ofOthers = (usage = meter.read()): number => (usage?.cpu ?? 0) - (usage?.mainCpu ?? Infinity);
  await vi.waitUntil(() => ofOthers() > 0.2, { timeout: 15_000 });
  expect(meter.read()?.mainCpu).toBeGreaterThan(0);
});

it('A process that shares its processor is seen to wait for it', async () => {
  const spin = `taskset -p -c "$(taskset -p -c $$ | sed 's/.*[ ,-]//')" $$ >/dev/null; spin() { while :; do :; done; }; spin & spin`;
  const { pid = 0 } = spawn('/bin/sh', ['-c', spin], { stdio: 'inherit', detached: true });
  onTestFinished(() => void process.kill(-pid, 'SIGKILL'));
  const meter = new UsageMeter({ pid, start: startOf(pid), marker: '' });
  const began = process.uptime();
  await expect.poll(() => meter.read()?.waited).toBeGreaterThan(0.1);
  expect(meter.read()?.waited).toBeLessThan(process.uptime() - began + 1);
});
