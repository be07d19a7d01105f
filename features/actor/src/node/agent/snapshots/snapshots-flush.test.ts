import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { os } from '@muster/base/os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { digestOf, filesById } from './snapshots.ts';

/** No test can cut the power, so this one listens to what the disk is asked. */
function listen(): string[] {
  const steps: string[] = [];
  const real = { ...files };
  const use = (functions: Partial<typeof files>): void => (Object.assign(files, functions), syncBuiltinESMExports());
  onTestFinished(() => use({ writeFile: real.writeFile, rename: real.rename, rm: real.rm }));
  use({
    async writeFile(path, data, options) {
      await real.writeFile(path, data, options);
      steps.push(typeof options === 'object' && options?.flush === true ? 'write and flush' : 'write');
    },
    rename: (from, to) => real.rename(from, to).then(() => void steps.push('rename')),
    rm: (path, options) => real.rm(path, options).then(() => void steps.push('remove')),
  });
  const flush = vi.spyOn(os.files, 'flush').mockImplementation(async (path) => void steps.push(`flush ${path}`));
  onTestFinished(() => flush.mockRestore());
  return steps;
}

it('A snapshot in a file counts as written or removed only when the disk has its bytes and its name', async () => {
  const dir = await files.mkdtemp(join(tmpdir(), 'muster-snapshots-'));
  onTestFinished(() => files.rm(dir, { recursive: true }));
  const steps = listen();
  const snapshot = filesById(dir)(digestOf('counter/a'));
  await snapshot.write(Uint8Array.of(1));
  expect(steps.splice(0)).toEqual(['write and flush', 'rename', `flush ${dir}`]);
  await snapshot.write(undefined);
  expect(steps).toEqual(['remove', `flush ${dir}`]);
});
