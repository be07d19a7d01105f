import type { ClusterError } from '@muster/rexi';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MapItem } from './jobs.ts';
import { textOfError } from './outcome.ts';
import type { MapOver } from './program.ts';
import { salesOf } from './sales.ts';
import type { Scene } from './scene.ts';
import { textOf } from './text-of.ts';
import { make } from './values.ts';
import type { Outcome } from './world.ts';

/**
 * Performs the `map` action of a `muster-differ` program. Returns a line for each result, for the error, and for the
 * state of the source.
 */
export async function mapItems(action: MapOver, { world, stuckDetector }: Scene): Promise<string[]> {
  const { job, source, options, leave } = action;
  let open = 0;
  function* items(): Generator<MapItem> {
    open += 1;
    try {
      const reused = {};
      for (const { sale, value, ...rest } of action.items) {
        const given = value === undefined ? salesOf({ rows: [sale] })[0] : make(value);
        yield source === 'reusing'
          ? Object.assign(reused, { fail: undefined, give: undefined }, rest, { given })
          : { ...rest, given };
      }
      if (action.breaks === true) throw new RangeError('The source has failed.');
    } finally {
      open -= 1;
    }
  }
  async function* slowly(): AsyncGenerator<MapItem> {
    for (const item of items()) yield await sleep(item.ms ?? 0, item);
  }
  // A stream that fails drops what it has read ahead.
  const isStream = source === 'stream' && action.breaks !== true;
  const all = isStream ? Readable.from(items()) : source === 'slow' ? slowly() : items();
  const lines: string[] = [];
  const end = await stuckDetector.settle(async () => {
    try {
      for await (const result of world.map(job, all, options))
        if (lines.push(options.partial === true ? textOfOutcome(result) : textOf(result)) === leave) break;
    } catch (error) {
      lines.push(`item ${(error as ClusterError).index}`);
      throw error;
    }
    return 'end';
  });
  const inOrder = options.ordered === false ? lines.toSorted() : lines;
  return [...inOrder, end, `${source === 'slow' || isStream ? 0 : open} open`];
}

function textOfOutcome(result: unknown): string {
  const { index, value, error } = result as Outcome & { readonly index: number };
  return `item ${index}: ${error === undefined ? textOf(value) : textOfError(error)}`;
}
