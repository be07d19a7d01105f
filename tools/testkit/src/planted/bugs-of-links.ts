import { Channel } from '@muster/rexi';
import { resending } from '@muster/rexi/testing';
import { internals as worker } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { all, override, swap } from './breaking.ts';

const { onlyAnswers, Sessions } = worker;

/** Bugs in links, and in how a session moves to another link. They are planted to test the simulation's checker. */
export const bugsOfLinks: readonly Planted[] = [
  {
    name: 'frame-forgotten-on-resume',
    breaks: 'After a link has broken, all unacknowledged frames are sent again over the next one.',
    plant: () =>
      swap(
        resending,
        'order',
        () =>
          function order<Frame>(underWay: readonly Frame[], again: readonly Frame[]): Frame[] {
            return [...underWay, ...again].slice(1);
          },
      ),
  },
  {
    name: 'frame-sent-twice-on-resume',
    breaks: 'A frame is repeated only once per link.',
    plant: () =>
      swap(
        resending,
        'order',
        () =>
          function order<Frame>(underWay: readonly Frame[], again: readonly Frame[]): Frame[] {
            return [...underWay.slice(-1), ...underWay, ...again];
          },
      ),
  },
  {
    name: 'frames-out-of-order-on-resume',
    breaks: 'Repeated frames keep their order.',
    showsIn: { duration: 20_000, faults: { kinds: ['reset'], every: 100 } },
    plant: () =>
      swap(
        resending,
        'order',
        () =>
          function order<Frame>(underWay: readonly Frame[], again: readonly Frame[]): Frame[] {
            return [...underWay, ...again].toReversed();
          },
      ),
  },
  {
    name: 'unasked-heartbeats-to-guardians',
    breaks: 'A node sends its guardians only answers, so that the kernel of a dead container closes their links.',
    plant: () => swap(onlyAnswers, 'to', () => () => false),
  },
  {
    name: 'two-links-at-once',
    breaks: 'The old link is destroyed before the session is resumed over another one.',
    plant: () => swap(Channel.prototype, 'leave', () => () => undefined),
  },
  {
    name: 'fence-spares-the-unlinked',
    breaks: 'A fence also ends a session whose link is broken, and it cannot be resumed.',
    plant: () => {
      const broken = new Set<string>();
      return all(
        override(Sessions.prototype, 'linkBroke', (real, incarnation, link, by, now) => {
          broken.add(incarnation);
          return real(incarnation, link, by, now);
        }),
        override(Sessions.prototype, 'fence', (real, incarnation, link, now) => {
          if (!broken.has(incarnation)) return real(incarnation, link, now);
          return [{ do: 'send', link, message: { type: 'fenced', killed: 0, left: [] } }];
        }),
      );
    },
  },
  {
    name: 'session-ends-with-its-link',
    breaks: 'A session outlives its link.',
    plant: () =>
      override(Sessions.prototype, 'linkBroke', function (_real, incarnation, link, by, now) {
        return this.linkEnded(incarnation, link, by, now);
      }),
  },
  {
    name: 'lease-stops-without-a-link',
    breaks: 'The lease of a session expires even if the session has no link.',
    plant: () => {
      const broken = new WeakSet<object>();
      return all(
        override(Sessions.prototype, 'linkBroke', function (real, incarnation, link, by, now) {
          const session = this.current(incarnation, link);
          if (session !== undefined) broken.add(session);
          return real(incarnation, link, by, now);
        }),
        override(Sessions.prototype, 'leaseEnd', (real, session) =>
          broken.has(session) ? real(session) + 60_000 : real(session),
        ),
      );
    },
  },
];
