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
