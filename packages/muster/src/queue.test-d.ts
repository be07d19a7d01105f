import { expectTypeOf } from 'vitest';
import type { Cluster } from './index.ts';
import type { JobContext } from './jobs.ts';
import { job } from './jobs.ts';

const jobs = {
  resize: async ({ width }: { width: number }): Promise<{ bytes: number }> => ({ bytes: width }),
  made: job({ isolation: 'shared', run: async (name: string) => name.length }),
  bare: async (): Promise<string> => '',
  async *lines({ count }: { count: number }): AsyncGenerator<string> {
    yield String(count);
  },
};

/** Never called: what compiles here, and what does not, is the test. */
export async function check(cluster: Cluster<typeof jobs>, ctx: JobContext<typeof jobs>): Promise<void> {
  const queue = cluster.queue('work');
  const added = await queue.jobs.resize.add({ width: 1 }, { key: 'ada', attempts: 5 });
  expectTypeOf(added.id).toEqualTypeOf<string>();
  expectTypeOf(await added.result()).toEqualTypeOf<{ bytes: number }>();
  expectTypeOf(await (await queue.jobs.made.add('x')).result()).toEqualTypeOf<number>();
  expectTypeOf(await (await queue.jobs.bare.add()).result()).toEqualTypeOf<string>();
  expectTypeOf(await (await queue.jobs.lines.add({ count: 1 })).result()).toEqualTypeOf<string[]>();
  expectTypeOf(ctx.cluster.queue('work')).toEqualTypeOf(queue);
  // @ts-expect-error -- there is no such job
  void queue.jobs.other;
  // @ts-expect-error -- its argument has a number
  void queue.jobs.resize.add({ width: 'x' });
  // @ts-expect-error -- and is needed
  void queue.jobs.resize.add();
  // @ts-expect-error -- there is no such option
  void queue.jobs.resize.add({ width: 1 }, { retries: 5 });
}

/** Where nothing is said of the jobs, any can be added. */
export async function checkUntyped(cluster: Cluster, ctx: JobContext): Promise<void> {
  expectTypeOf(await (await cluster.queue('work').add('anything', 1)).result()).toBeUnknown();
  await ctx.cluster.queue('work').add('anything', 1);
}
