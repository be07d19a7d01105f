// Planted bugs, which test the simulation's checker: mistakes in how sessions, guardians and attempts end.
import { internals as coordinator } from '@muster/coordinator/testing';
import { internals as worker } from '@muster/worker/testing';
import { SimGuardian } from '../machines/sim-guardian.ts';
import type { Planted } from './breaking.ts';
import { all, override, swap } from './breaking.ts';

const { GuardianCore, Incarnation, judging, Part } = coordinator;
const { Sessions } = worker;

/** Bugs in how sessions, guardians and attempts end, and in how their end is detected. */
export const bugsOfEnds: readonly Planted[] = [
  {
    name: 'guardian-replaced-without-kill',
    breaks: 'Before the next guardian starts, the previous one is killed and its pipe is read to the end.',
    plant: () =>
      override(SimGuardian.prototype, 'kill', function () {
        return this.leave();
      }),
  },
  {
    name: 'silence-judged-by-a-late-timer',
    breaks: 'A process that was stopped reads waiting messages before it judges the silence of a peer.',
    plant: () =>
      all(
        swap(judging, 'after', () => (clock, ms, judge) => clock.after(ms, judge)),
        swap(judging, 'isLate', () => () => false),
      ),
  },
  {
    name: 'guardian-released-before-last-kills',
    breaks:
      'A closing coordinator releases its guardian after its last kills, and the guardian fences before it exits.',
    plant: () =>
      all(
        override(Incarnation.prototype, 'close', function (real) {
          this.guardian.release();
          return real();
        }),
        override(GuardianCore.prototype, 'told', (real, message, now) => {
          return message.do === 'release' ? [{ do: 'exit', code: 0 }] : real(message, now);
        }),
      ),
  },
  {
    name: 'attempts-not-chosen-continue',
    breaks: 'Attempts that were not chosen for their part are cancelled.',
    plant: () =>
      override(Part.prototype, 'ready', (real, ordinal) => real(ordinal).filter((effect) => effect.do !== 'cancel')),
  },
  {
    name: 'fence-ends-all-sessions',
    breaks: 'A fence ends the sessions of its own incarnation, and no others.',
    plant: () => {
      const known = new WeakMap<object, Set<string>>();
      return all(
        override(Sessions.prototype, 'opening', function (real, incarnation, link, number, now) {
          known.set(this, (known.get(this) ?? new Set()).add(incarnation));
          return real(incarnation, link, number, now);
        }),
        override(Sessions.prototype, 'fence', function (real, incarnation, link, now) {
          const all = new Set([incarnation, ...(known.get(this) ?? [])]);
          return [...all].flatMap((one) => real(one, link, now));
        }),
      );
    },
  },
];

/** Jobs of an older session continue after a newer session was opened. */
export function newerEndsNoOlder(): () => void {
  return override(Sessions.prototype, 'opening', function (real, incarnation, link, number, now) {
    return real(incarnation, link, number, now).flatMap((effect) =>
      effect.do === 'end' ? this.jobsGone(effect.session, 0, now) : [effect],
    );
  });
}
