// The programs of the differential tester, on nodes in memory: what their jobs did, against what operators are told.
import { dashboard } from '@muster/dashboard';
import type { JobContext } from '@muster/worker/jobs';
import { expect, it, vi } from 'vitest';
import { drawProgram } from '../../tools/testkit/src/differ/draw.ts';
import * as jobs from '../../tools/testkit/src/differ/jobs.ts';
import { MemoryStage } from '../../tools/testkit/src/differ/memory-stage.ts';
import { StuckDetector } from '../../tools/testkit/src/differ/outcome.ts';
import { perform } from '../../tools/testkit/src/differ/perform.ts';
import { jobActions } from '../../tools/testkit/src/differ/stage.ts';
import { Random } from '../../tools/testkit/src/simulation/random.ts';
import { rounds } from '@muster/rexi/testing';
import { until } from '../harness/wait.ts';

type Run = (args: unknown, ctx: JobContext) => unknown;

/** The jobs of the tester, which add their reference to `threw` whenever they throw. */
function watchedJobs(threw: string[]): object {
  const watched = (run: Run): Run => {
    const note = (error: unknown, { ref }: JobContext): unknown => (threw.push(ref), error);
    if (run.constructor.name === 'AsyncFunction')
      return async (args, ctx) =>
        (run(args, ctx) as Promise<unknown>).catch((error: unknown) => Promise.reject(note(error, ctx)));
    return async function* (args, ctx) {
      try {
        return yield* run(args, ctx) as AsyncGenerator;
      } catch (error) {
        throw note(error, ctx);
      }
    };
  };
  const all = Object.entries(jobs as unknown as Record<string, Run | { run?: Run }>).map(([name, job]) => {
    if (typeof job === 'function') return [name, watched(job)];
    return [name, job.run === undefined ? job : { ...job, run: watched(job.run) }];
  });
  return Object.fromEntries(all) as object;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

it('Commands, dashboard and metrics agree with each other, and with what the jobs of random programs did', async () => {
  let seen = 0;
  for (let seed = 1; seed <= rounds(40, 20); seed += 1) {
    const program = drawProgram(new Random(seed), jobActions);
    const threw: string[] = [];
    await using stage = await MemoryStage.open(watchedJobs(threw));
    const { world, stores, observer, nodes } = stage;
    const kills = nodes.map(({ agent }) => vi.spyOn(agent.jobs.termination, 'end'));
    await perform(program, { world, stores, stuckDetector: new StuckDetector(60_000), name: 'test' });
    await until('nothing is left', async () => (await stage.leftOver()) === '');

    const page = dashboard({ observer, may: () => 'observer' });
    const { list } = (await (await page.fetch(new Request('http://localhost/api/errors'))).json()) as {
      list: { count: number }[];
    };
    await page.close();
    const counted = (await observer.nodes()).answers.map(({ value }) => value.ended?.failed ?? 0);
    const listed = (await observer.errors()).answers.flatMap(({ value }) => value);
    const families = nodes.flatMap(({ agent }) => agent.jobs.metrics.registry.collect());
    const samples = families.flatMap(({ name, samples: some }) => (name === 'muster_jobs_failed_total' ? some : []));
    const told = [sum(list.map(({ count }) => count)), sum(samples.map(({ value }) => Number(value))), listed.length];
    expect(told, `seed ${seed}`).toEqual([
      sum(counted),
      sum(counted),
      sum(counted.map((count) => Math.min(100, count))),
    ]);
    if (listed.length < sum(counted)) continue;

    // What a job throws after it was told to end is no failure. It may have failed just before.
    const ended = new Set(kills.flatMap(({ mock }) => mock.calls.map(([{ task }]) => task.ref)));
    const thrown = listed.filter(({ code }) => code === 'job_failed').map(({ ref }) => ref);
    const undisturbed = (refs: readonly string[]): string[] => refs.filter((ref) => !ended.has(ref)).sort();
    expect(undisturbed(thrown), `seed ${seed}`).toEqual(undisturbed(threw));
    expect(threw, `seed ${seed}`).toEqual(expect.arrayContaining(thrown));
    const possible = [
      'job_failed',
      'not_serializable',
      ...(JSON.stringify(program).includes('"timeout"') ? ['deadline'] : []),
    ];
    expect(
      listed.filter(({ code }) => !possible.includes(code)),
      `seed ${seed}`,
    ).toEqual([]);
    seen += thrown.length;
  }
  expect(seen).toBeGreaterThan(5);
});
