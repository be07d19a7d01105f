import { checkpoint } from '@muster/workflow/jobs';
import { expectTypeOf } from 'vitest';
import type { Cluster } from './index.ts';
import type { JobContext } from './jobs.ts';
import { job } from './jobs.ts';

type Context = JobContext<unknown, { part: string; startAfter: { id: number }; progress: { done: number } }>;

const jobs = {
  async bare(_: undefined, ctx: Context): Promise<number> {
    expectTypeOf(ctx.startAfter).toEqualTypeOf<{ id: number } | undefined>();
    // @ts-expect-error -- it has declared another progress
    ctx.progress(1);
    return ctx.part.length;
  },
  made: job({
    async *run(_: undefined, { part }: Context) {
      yield part;
    },
  }),
  partly: async (_: undefined, ctx: JobContext<unknown, { progress: number }>) => ctx.part,
  plain: async (_: undefined, ctx: JobContext) => ctx.part,
};
// Programs name the type of any job or checkpoint like this.
export const anyJob: ReturnType<typeof job> = job({ run: async (n: number) => n });
export const anyStep: ReturnType<typeof checkpoint> = checkpoint(async (n: number) => n);

declare const cluster: Cluster<typeof jobs>;

void cluster.jobs.bare.all(undefined, { parts: ['a'], onProgress: ({ done }) => expectTypeOf(done).toBeNumber() });
void cluster.jobs.bare(undefined, { node: 'n1', onProgress: ({ done }) => expectTypeOf(done).toBeNumber() });
void cluster.jobs.made.scatter(undefined, { parts: ['a'], onProgress: ({ done }) => expectTypeOf(done).toBeNumber() });
// @ts-expect-error -- its parts are strings
void cluster.jobs.made.scatter(undefined, { parts: [1] });
void cluster.jobs.partly.all(undefined, { parts: [1, 'a'], onProgress: (done) => expectTypeOf(done).toBeNumber() });
void cluster.jobs.plain.all(undefined, { parts: [1], onProgress: (value) => expectTypeOf(value).toBeUnknown() });
