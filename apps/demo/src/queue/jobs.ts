/** The jobs of part 7. They have nodes of their own, so that the other parts find theirs idle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { queue } from '@muster/queue';
import type { JobContext } from 'muster';
import { job } from 'muster/jobs';
import type { Grouping } from '../data/data-set.ts';
import type { Group } from '../data/groups.ts';
import { groupRows } from '../data/groups.ts';
import type { Row } from '../data/row.ts';

export interface Tally {
  readonly rows: readonly Row[];
  readonly grouping: Grouping;
  /** Its first attempt throws. */
  readonly stumbles: boolean;
}

export const work = queue({ perNode: 4, backoff: { first: 100 } });

/** Groups the rows that it was given, slowly enough to watch. */
export const tally = job({
  isolation: 'shared',
  async run({ rows, grouping, stumbles }: Tally, ctx: JobContext): Promise<Group[]> {
    await sleep(150, undefined, { signal: ctx.signal });
    if (stumbles && ctx.queued?.attempt === 1) throw new Error('This attempt fails on purpose.');
    return groupRows(rows, grouping);
  },
});
