import { systemClock } from '@muster/base';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Groups } from '../reaper/groups.ts';
import * as reapers from '../reaper/reaper.ts';
import { Launcher, nicenessBehind } from './launcher.ts';

it('The reaper is not told to watch an executor that has ended while its groups were made', async () => {
  const reaper = { pid: undefined, watch: vi.fn(async () => undefined), forget: vi.fn(), close: async () => undefined };
  vi.spyOn(reapers, 'startReaper').mockReturnValue(reaper);
  onTestFinished(() => void vi.restoreAllMocks());
  const dataDir = mkdtempSync(join(tmpdir(), 'muster-launcher-'));
  const around = { clock: systemClock, warn: () => undefined };
  const launcher = await Launcher.open({ node: 'a', dataDir, jobs: 'unused.mjs' }, around);
  onTestFinished(() => launcher.close().finally(() => rmSync(dataDir, { recursive: true, force: true })));
  const executor = { id: 1, ending: false, enclosed: () => undefined };
  vi.spyOn(Groups.prototype, 'create').mockImplementation(async () => {
    executor.ending = true;
    return { group: undefined, memory: undefined };
  });
  await launcher.load(executor as never, true);
  expect(reaper.watch).not.toHaveBeenCalled();
});

it('Jobs stand back behind an agent that has a low priority itself', () => {
  expect([-5, 0, 5, 12, 19].map((agent) => nicenessBehind(agent, 10))).toEqual([10, 10, 15, 19, 19]);
});
