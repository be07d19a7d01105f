// @ts-check
import { checkpoint } from '@muster/workflow/jobs';
export { runs } from '@muster/workflow/jobs';
export { durable, plain } from './actors.mjs';

/** A short checkpoint: it leaves one field in the document. */
export const step = checkpoint(async (/** @type {{ id: string, n: number }} */ { id, n }, ctx) => {
  ctx.document.set(id, { n });
});

/** The same without the engine: a job that appends to a log that all share. */
export async function append(
  /** @type {{ n: number }} */ { n },
  /** @type {import('@muster/worker/jobs').JobContext} */ ctx,
) {
  const { cluster } = /** @type {{ cluster: any }} */ (ctx);
  return cluster.actor('durable', 'log').call('add', n);
}
