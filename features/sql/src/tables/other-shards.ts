// Lets a job read shards of its node for which it was not cast.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Holdings, holdingsFileName, shardKey } from '@muster/rexi';
import type { JobContext } from '@muster/worker/jobs';
import type { Shard } from './messages.ts';

/** The context that a job for this shard would have. */
export function atShard(ctx: JobContext, { id, range }: Shard): JobContext {
  return new Proxy(ctx, {
    get(_, key: keyof JobContext) {
      const value: unknown = key === 'shard' ? { id, range } : ctx[key];
      return typeof value === 'function' ? (value.bind(ctx) as unknown) : value;
    },
  });
}

/**
 * A node refuses jobs for a shard that has moved away, but knows nothing of these reads. Call it after the data was opened:
 * a move retires a replica before it removes it, and before any other takes a write.
 */
export function checkHeld(ctx: JobContext, shards: readonly Shard[]): void {
  const file = join(ctx.nodeDir ?? ctx.dataDir, holdingsFileName);
  if (!existsSync(file)) return;
  const { held } = JSON.parse(readFileSync(file, 'utf8')) as Holdings;
  const moved = shards.find(({ id }) => held?.includes(shardKey(id)) === false);
  if (moved !== undefined) throw new Error(`shard ${moved.id} has moved`);
}
