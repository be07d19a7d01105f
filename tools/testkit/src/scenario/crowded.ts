// The simulation's scenario `crowded`: there are more actors than executors, so idle actors must give theirs up.
import type { Script } from '../scripted/script.ts';
import { rulesOf } from '@muster/actor/node';
import type { Listeners } from './request.ts';
import { Caller } from './request.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

const rules = rulesOf('note', { idleMs: 10_000 }, { keeps: true });

/** Actors with snapshots, and a job that reports progress and logs. */
export const crowdedJobs: Readonly<Record<string, Script>> = {
  note: { isolation: 'shared', steps: [{ do: 'hang' }] },
  'note.read': {
    actor: { kind: 'note', concurrent: false, rules },
    lane: 'actors',
    steps: ({ ref }) => [{ do: 'end', value: ref }],
  },
  telling: {
    steps: ({ ref }) => [
      { do: 'progress', value: 'half of it' },
      { do: 'log', value: 'a line' },
      { do: 'wait', ms: 1 },
      { do: 'end', value: ref },
    ],
  },
};

/** Actors for each node: more than it has executors. */
const actorsPerNode = 40;
/** Milliseconds between two requests, on average. */
const every = 40;

/** Calls more actors than there are executors, and jobs that need executors too. The callers pass listeners. */
export function crowded(life: CoordinatorRun): void {
  const { coordinator, nodes, note, random, next } = life;
  const { cluster, process } = coordinator;
  const caller = new Caller(process, note);
  const ask = (job: string, call: (listeners: Listeners) => Promise<unknown>): void => {
    void caller.listen({ request: next(), kind: job, job, parts: 1, count: 1, expected: ['complete'] }, call);
  };
  const goOn = (): void =>
    repeat(life, every, () => {
      const key = String(random.int(actorsPerNode * nodes.length));
      if (random.chance(0.7)) ask('note.read', (listeners) => cluster.actor('note', key).call('read', key, listeners));
      else ask('telling', (listeners) => cluster.call('telling', undefined, listeners));
    });
  void cluster.whenUp(1).then(goOn, goOn);
}
