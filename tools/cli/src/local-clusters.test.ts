import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { announcement, announcementFile } from '../../../packages/muster/src/managed/announcement.ts';
import { mark } from '../../../packages/muster/src/managed/marks.ts';
import { localClusters } from './local-clusters.ts';

it.runIf(process.platform === 'linux')('Commands find a local cluster only for its user, and not in a sweep', () => {
  const parent = mkdtempSync(join(tmpdir(), 'announcement-'));
  const user = vi.spyOn(process as { geteuid(): number }, 'geteuid');
  vi.stubEnv('TMPDIR', parent);
  onTestFinished(() => {
    user.mockRestore();
    vi.unstubAllEnvs();
    rmSync(parent, { recursive: true });
  });
  const dir = mkdtempSync(join(parent, 'muster-local-'));
  writeFileSync(join(dir, announcementFile), announcement(['n1'], 'package.json'));
  mark(dir, 'serving');
  expect(localClusters()).toMatchObject([{ nodes: ['n1'] }]);
  vi.stubEnv('MUSTER_CHAOS_DATA', parent);
  expect(localClusters()).toEqual([]);
  vi.stubEnv('MUSTER_CHAOS_DATA', '');
  user.mockReturnValue(statSync(dir).uid + 1);
  expect(localClusters()).toEqual([]);
});
