import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import type { JobContext } from 'muster';
import { queue } from 'muster/queue';

const folder = 'archive';
const steps = 10;

export const uploads = queue({
  perKey: { concurrency: 1 }, // one upload at a time for each customer, and customers take turns
  attempts: 20,
  backoff: { first: 500, max: 10_000 },
  timeout: 60_000, // an attempt that takes longer is killed before the next one starts
  schedules: { nightly: { job: 'tidy', args: { days: 30 }, cron: '0 3 * * *', zone: 'Europe/Berlin' } },
});

/** Compresses an upload into the archive. It may run again after a crash, so it always writes the same file. */
export async function archive({ path }: { path: string }, ctx: JobContext) {
  const bytes = await readFile(path);
  if (bytes.length === 0) throw Object.assign(new Error('The upload is empty.'), { final: true }); // no retry
  if (existsSync('OFFLINE')) throw new Error('The archive is offline.');

  for (let step = 0; step < steps; step += 1) {
    ctx.progress({ percent: (100 * step) / steps });
    await sleep(200); // stands for your slow work
  }
  const packed = gzipSync(bytes);
  const file = `${ctx.queued?.id}.gz`;
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, `${file}.part`), packed, { flush: true });
  await rename(join(folder, `${file}.part`), join(folder, file));
  return { file, bytes: packed.length };
}

export async function checksum(bytes: Uint8Array) {
  return { sha256: createHash('sha256').update(bytes).digest('hex') };
}

/** Removes uploads and archives that are older than so many days. */
export async function tidy({ days }: { days: number }) {
  let removed = 0;
  for (const dir of ['incoming', folder].filter((one) => existsSync(one)))
    for (const name of await readdir(dir)) {
      const { mtimeMs } = await stat(join(dir, name));
      if (Date.now() - mtimeMs < days * 86_400_000) continue;
      await rm(join(dir, name));
      removed += 1;
    }
  return { removed };
}
