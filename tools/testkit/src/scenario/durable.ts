// The simulation's scenario `durable`: callers send bursts of messages to durable actors, which record each one.
import { ValueCodec } from '@muster/rexi';
import type { Script } from '../scripted/script.ts';
import { rulesOf } from '@muster/actor/node';
import { Caller } from './request.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

const codec = new ValueCodec();
const rules = rulesOf('ledger', { durable: true, idleMs: 3_000, restart: { maxRestarts: 20, withinMs: 1_000 } });

/** Durable actors, and messages that record that they have run. */
export const durableJobs: Readonly<Record<string, Script>> = {
  ledger: { isolation: 'shared', steps: [{ do: 'hang' }] },
  'ledger.add': {
    actor: { kind: 'ledger', concurrent: false, rules },
    lane: 'actors',
    steps: ({ ref, args }) => [
      { do: 'wait', ms: Number(args) },
      { do: 'ask', aside: true, operation: 'record', payload: codec.pack([ref]), next: () => [] },
      { do: 'end', value: ref },
    ],
  },
};

/** Allowed results of a message: its node may be lost, or the actor may have moved to another one. */
const expected = ['complete', 'executor_lost', 'unavailable', 'overloaded', 'maintenance'];
const keys = ['a', 'b', 'c'];
/** Average time between two bursts in ms. */
const every = 300;

/** Calls a few durable actors. Coordinators that see different nodes start them in several places. */
export function durable(life: CoordinatorRun): void {
  const { coordinator, random } = life;
  const caller = new Caller(coordinator.process, life.note);
  const ask = (): void => {
    const actor = coordinator.cluster.actor('ledger', random.pick(keys));
    const asked = { request: life.next(), kind: 'add', job: 'ledger.add', parts: 1, count: 1, expected };
    void caller.call(asked, () => actor.call('add', random.pick([0, 1, 50])));
  };
  const goOn = (): void =>
    repeat(life, every, () => {
      for (let left = random.pick([1, 2, 6]); left > 0; left -= 1) ask();
    });
  void coordinator.cluster.whenUp(1).then(goOn, goOn);
}
