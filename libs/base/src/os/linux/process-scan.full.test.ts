import { spawn } from 'node:child_process';
import { expect, it } from 'vitest';
import { ProcessScan } from './process-scan.ts';
import { startOf } from './proc.ts';

it('A process scan finds all processes that are young enough, whatever it remembers about older ones', () => {
  const scan = new ProcessScan();
  const own = startOf(process.pid);
  const since = (start: number): number[] => scan.since(start).map(({ pid }) => pid);
  expect(since(own)).toContain(process.pid);
  expect(since(own + 1)).not.toContain(process.pid);
  const child = spawn('sleep', ['60']);
  try {
    expect(since(own + 1)).toContain(child.pid);
    expect(since(own + 1)).not.toContain(process.pid);
    expect(since(own)).toContain(process.pid);
  } finally {
    child.kill('SIGKILL');
  }
});
