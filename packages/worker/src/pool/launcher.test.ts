import { systemClock } from '@muster/base';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Groups } from '../reaper/groups.ts';
import * as reapers from '../reaper/reaper.ts';
import { Launcher, nicenessBehind } from './launcher.ts';
import * as spawning from './spawn.ts';

async function openLauncher() {
  const [watch, close] = [vi.fn(async () => undefined), async () => undefined];
  const reaper = {
    pid: undefined,
    watch,
    setLeased: vi.fn(),
    setSuspendable: vi.fn(),
    renewed: vi.fn(),
    forget: vi.fn(),
    hasLapsed: () => false,
    close,
  };
  vi.spyOn(reapers, 'startReaper').mockReturnValue(reaper);
  onTestFinished(() => void vi.restoreAllMocks());
  const dataDir = mkdtempSync(join(tmpdir(), 'muster-launcher-'));
  const around = { clock: systemClock, warn: () => undefined };
  const launcher = await Launcher.open({ program: import.meta.url, node: 'a', dataDir, jobs: 'unused.mjs' }, around);
  onTestFinished(() => launcher.close().finally(() => rmSync(dataDir, { recursive: true, force: true })));
  return { launcher, reaper };
}

it('The reaper is not told to watch an executor that has ended while its groups were made', async () => {
  const { launcher, reaper } = await openLauncher();
  const executor = { id: 1, ending: false, enclosed: () => undefined };
  vi.spyOn(Groups.prototype, 'create').mockImplementation(async () => {
    executor.ending = true;
    return { group: undefined, memory: undefined };
  });
  await launcher.load(executor as never, true);
  expect(reaper.watch).not.toHaveBeenCalled();
});

it('The compile cache of executors does not grow with the life of their node', async () => {
  const { launcher } = await openLauncher();
  const sizes: number[] = [];
  const noProcess = new Error('No process is needed here.');
  vi.spyOn(spawning, 'spawnExecutor').mockImplementation(async ({ compiled, mark, pair }) => {
    for (const socket of [pair?.near, pair?.far]) socket?.destroy();
    if (compiled === undefined) throw noProcess;
    mkdirSync(compiled, { recursive: true });
    writeFileSync(join(compiled, encodeURIComponent(mark)), '');
    sizes.push(readdirSync(compiled).length);
    throw noProcess;
  });
  for (let start = 0; start < 200; start++) await expect(launcher.launch({} as never, {})).rejects.toBe(noProcess);
  expect(Math.max(...sizes)).toBe(64);
});

it('Jobs stand back behind an agent that has a low priority itself', () => {
  expect([-5, 0, 5, 12, 19].map((agent) => nicenessBehind(agent, 10))).toEqual([10, 10, 15, 19, 19]);
});
