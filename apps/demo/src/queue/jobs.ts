/** The jobs of part 7. They have nodes of their own, so that the other parts find theirs idle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { queue } from 'muster/queue';
import type { JobContext } from 'muster';
import { job } from 'muster/jobs';
import type { Group } from '../data/groups.ts';
import { groupRows } from '../data/groups.ts';

export interface Tally {
  /** The group of each row. */
  readonly names: readonly string[];
  /** Its first attempt throws. */
  readonly stumbles: boolean;
}

export const work = queue({ perNode: 4, backoff: { first: 100 } });

/** Counts the rows of each group, slowly enough to watch. */
export const tally = job({
  isolation: 'shared',
  async run({ names, stumbles }: Tally, ctx: JobContext): Promise<Group[]> {
    await sleep(150, undefined, { signal: ctx.signal });
    if (stumbles && ctx.queued?.attempt === 1) throw new Error('This attempt fails on purpose.');
    return groupRows(
      names.map((name) => ({ name })),
      { field: 'name', sum: undefined },
    );
  },
});
