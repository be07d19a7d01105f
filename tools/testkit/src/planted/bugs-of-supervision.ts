import { Activation, ActorCore, Mailbox, Watchers } from '@muster/actor/testing';
import { Agent } from 'muster/internal';
import { internals } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { all, fix, override, swap } from './breaking.ts';

const { Intensity, LaneWatch, SupervisorCore } = internals;

/**
 * Bugs in restarts, and in the order in which children and actors stop. They are planted to test the simulation's
 * checker.
 */
export const bugsOfSupervision: readonly Planted[] = [
  {
    name: 'one-restart-too-many',
    breaks: 'A supervisor or a lane gives up at the first restart above its limit.',
    plant: () => {
      const spared = new WeakSet<object>();
      return override(Intensity.prototype, 'allows', function (real, now) {
        if (real(now)) return true;
        const isFirst = !spared.has(this);
        spared.add(this);
        return isFirst;
      });
    },
  },
  {
    name: 'children-stopped-together',
    breaks: 'Children are stopped one after the other, in reverse order of their start.',
    plant: () =>
      override(SupervisorCore.prototype, 'handle', function (real, input, now) {
        const effects = real(input, now);
        if (input.type !== 'close') return effects;
        const runs = this.which().flatMap(({ id }) => this.runOf(id) ?? []);
        return [...runs.map((run) => ({ do: 'stop', run }) as const), ...effects];
      }),
  },
  {
    name: 'late-child-is-not-killed',
    breaks: 'A child that does not stop in time is killed.',
    plant: () =>
      override(SupervisorCore.prototype, 'handle', (real, input, now) =>
        real(input, now).filter((effect) => effect.do !== 'kill'),
      ),
  },
  {
    name: 'supervisor-ends-before-its-children',
    breaks: 'A supervisor that gives up ends only after all its children have ended.',
    plant: () =>
      override(SupervisorCore.prototype, 'handle', (real, input, now) => {
        const effects = real(input, now);
        return effects.flatMap((effect) => {
          if (effect.do !== 'tell' || effect.event.type !== 'gave-up') return [effect];
          const { id, exit, restarts } = effect.event;
          return [effect, { do: 'end', end: { why: 'gave-up', id, exit, restarts } }];
        });
      }),
  },
  {
    name: 'lane-blamed-for-its-neighbours',
    breaks: 'If jobs of one lane kill their executors, this does not count as a failure of other lanes.',
    plant: () =>
      override(LaneWatch.prototype, 'died', (real, _lane, executor, cause) => {
        for (const lane of ['default', 'brittle']) real(lane, executor, cause);
      }),
  },
  {
    name: 'down-lane-takes-jobs',
    breaks: 'A lane that is down accepts no jobs.',
    plant: () => swap(LaneWatch.prototype, 'trouble', () => () => undefined),
  },
  {
    name: 'unlimited-mailbox',
    breaks: 'A full mailbox refuses further messages.',
    plant: unlimitedMailbox,
  },
  {
    name: 'actor-handles-two-at-once',
    breaks: 'An actor handles one message at a time.',
    plant: () =>
      override(ActorCore.prototype, 'arrive', function (real, message) {
        return this.phase === 'busy' ? [{ do: 'run', message }] : real(message);
      }),
  },
  {
    name: 'reload-not-announced',
    breaks: 'After a reload, a node announces its jobs to its coordinators.',
    plant: () => swap(Object.getPrototypeOf(Agent.prototype) as Agent, 'announceJobs', () => () => undefined),
  },
  {
    name: 'actor-restarts-too-early',
    breaks: 'An actor starts again only after its previous instance has ended.',
    plant: () => swap(Activation.prototype, 'stop', () => () => Promise.resolve()),
  },
  {
    name: 'linked-actor-survives',
    breaks: 'Two linked actors end together.',
    plant: () => swap(Watchers.prototype, 'unlink', () => () => undefined),
  },
];

/** Puts surplus messages into a second mailbox, which has no limit. */
function unlimitedMailbox(): () => void {
  type AnyMailbox = InstanceType<typeof Mailbox>;
  const surplus = new WeakMap<AnyMailbox, AnyMailbox>();
  return all(
    override(Mailbox.prototype, 'put', function (real, message) {
      const left = real(message);
      if (left === undefined) return undefined;
      if (!surplus.has(this)) surplus.set(this, new Mailbox(Infinity, 'wait'));
      return surplus.get(this)?.put(left);
    }),
    override(Mailbox.prototype, 'take', function (real, concurrent) {
      return real(concurrent) ?? surplus.get(this)?.take(concurrent);
    }),
    fix(Mailbox.prototype, 'length', (real, mailbox) => real + (surplus.get(mailbox)?.length ?? 0)),
  );
}
