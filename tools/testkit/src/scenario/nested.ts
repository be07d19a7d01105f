// The simulation's scenario `nested`: jobs request child jobs, and end before or after them.
import { Caller } from './request.ts';
import type { Family } from './nested-jobs.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

const kinds = { parent: 5, careless: 3, doomed: 1, left: 2 };
type Kind = keyof typeof kinds;

const expected: Readonly<Record<Kind, readonly string[]>> = {
  parent: ['complete'],
  careless: ['complete'],
  doomed: ['executor_lost', 'poisoned', 'unavailable'],
  left: ['cancelled'],
};

/** Maximum number of open requests in one incarnation of the process. */
const max = 8;

/** Requests jobs that request other jobs, which wait for them or end before them in all possible ways. */
export function nested(life: CoordinatorRun): void {
  const { coordinator, random } = life;
  const { clock } = coordinator.process;
  const caller = new Caller(coordinator.process, life.note);
  let under = 0;
  const ask = async (kind: Kind): Promise<void> => {
    const waits = kind === 'parent';
    const args: Family = [random.int(3), random.pick([1, 30, 400]), waits ? 'work' : 'hang'];
    const stop = new AbortController();
    if (kind === 'left') clock.after(random.between(1, 1_500), () => stop.abort());
    const job = kind === 'left' ? 'parent' : kind;
    const asked = {
      request: life.next(),
      kind,
      job,
      parts: 1,
      count: 1,
      expected: expected[kind],
    };
    under += 1;
    await caller.call(asked, () => coordinator.cluster.call(job, args, { signal: stop.signal }));
    under -= 1;
  };
  repeat(life, 400, () => {
    if (under < max) void ask(random.weighed(kinds));
  });
}
