import { execSync, spawn } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { environmentOf } from './proc.ts';

it('The environment of a process is read while it starts one program after the other', () => {
  const lacking: number[] = [];
  for (let round = 0; round < 20; round += 1) {
    const env = { ...process.env, OF_THE_TEST: 'yes' };
    const pid = Number(execSync('nohup nice sleep 60 >/dev/null 2>&1 & echo $!', { env }));
    for (let look = 0; look < 300; look += 1)
      if (!environmentOf(pid).includes('\0OF_THE_TEST=yes\0')) lacking.push(round);
    process.kill(pid, 'SIGKILL');
  }
  expect(lacking).toEqual([]);
});

it('A process without variables has an empty environment', () => {
  const child = spawn('/bin/sleep', ['60'], { env: {} });
  onTestFinished(() => void child.kill());
  expect(environmentOf(Number(child.pid))).toBe('\0');
});
