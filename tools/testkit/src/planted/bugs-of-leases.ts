/* oxlint-disable no-restricted-globals -- one of the bugs reads the wall clock */
// Planted bugs, which test the simulation's checker: mistakes in leases, renewals and fences.
import { internals as coordinator } from '@muster/coordinator/testing';
import { internals as worker } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { all, fix, override, swap } from './breaking.ts';
import { newerEndsNoOlder } from './bugs-of-ends.ts';

const { GuardianCore } = coordinator;
const { Sessions } = worker;

/** Bugs in leases, renewals and fences. */
export const bugsOfLeases: readonly Planted[] = [
  {
    name: 'no-fence',
    breaks: 'A fence ends the sessions of its incarnation.',
    plant: () =>
      swap(Sessions.prototype, 'fence', () => (_incarnation, link) => [
        { do: 'send', link, message: { type: 'fenced', killed: 0, left: [] } },
      ]),
  },
  {
    name: 'no-lease',
    breaks: 'A session ends when the newest timestamp that was echoed for it is one lease old.',
    plant: () =>
      all(
        swap(Sessions.prototype, 'expire', () => () => []),
        fix(Sessions.prototype, 'nextExpiry', () => Infinity),
      ),
  },
  {
    name: 'late-lease',
    breaks: 'A lease expires on time. (This bug delays it by three seconds.)',
    plant: () => leasesEndLate(3_000),
  },
  {
    name: 'renewal-without-stamp',
    breaks: 'A lease starts at the echoed timestamp, not when the echo arrives.',
    plant: () =>
      override(Sessions.prototype, 'renew', (real, incarnation, number, _stamp, now) =>
        real(incarnation, number, Math.floor(now), now),
      ),
  },
  {
    name: 'lease-renewed-after-expiry',
    breaks: 'An expired lease cannot be renewed, even a moment later.',
    plant: () => leasesEndLate(500),
  },
  {
    name: 'lease-of-the-incarnation',
    breaks: 'A lease belongs to one session. A newer session ends the older one and its jobs.',
    plant: () => all(leaseOfTheIncarnation(), newerEndsNoOlder()),
  },
  {
    name: 'vouching-without-bound',
    breaks: 'A guardian renews the leases of a stalled coordinator for at most `vouch` ms.',
    plant: () =>
      all(
        swap(GuardianCore.prototype, 'tick', () => () => []),
        override(GuardianCore.prototype, 'heard', function (real, address, message, now) {
          this.told({ do: 'beat' }, now);
          return real(address, message, now);
        }),
      ),
  },
  {
    name: 'vouching-for-lost-session',
    breaks: 'A guardian does not renew a session that its coordinator has given up.',
    plant: () =>
      override(GuardianCore.prototype, 'told', (real, message, now) => {
        if (message.do !== 'end') return real(message, now);
        const { address, session } = message;
        return [{ do: 'say', message: { is: 'ended', address, session, stamp: 0 } }];
      }),
  },
  {
    name: 'no-vouching',
    breaks: 'A guardian renews the leases of a coordinator that stalls for less than `vouch` ms.',
    plant: () => guardianDeafTo('heartbeat'),
  },
  {
    name: 'lease-by-the-wall-clock',
    breaks: 'A lease depends on elapsed time. Setting the wall clock neither ends nor extends it.',
    plant: () =>
      all(
        override(Sessions.prototype, 'expire', function (real, now) {
          return real(now + jumped(this, now));
        }),
        fix(Sessions.prototype, 'nextExpiry', (real, sessions) => real - (ahead.get(sessions)?.jumped ?? 0)),
      ),
  },
];

/** Guardians ignore messages of this type. */
export function guardianDeafTo(type: string): () => void {
  return override(GuardianCore.prototype, 'heard', (real, address, message, now) =>
    message.type === type ? [] : real(address, message, now),
  );
}

/** Leases expire this number of milliseconds late. */
function leasesEndLate(ms: number): () => void {
  return all(
    override(Sessions.prototype, 'expire', (real, now) => real(now - ms)),
    fix(Sessions.prototype, 'nextExpiry', (real) => real + ms),
  );
}

/** A renewal for any session of an incarnation renews its current session. */
export function leaseOfTheIncarnation(): () => void {
  return override(Sessions.prototype, 'renew', function (real, incarnation, number, stamp, now) {
    return real(incarnation, this.open(incarnation)?.number ?? number, stamp, now);
  });
}

/** The difference between wall clock and monotonic clock at the first look, and how far the wall clock has jumped since. */
const ahead = new WeakMap<object, { readonly first: number; readonly jumped: number }>();

function jumped(by: object, now: number): number {
  const shows = Math.floor(Date.now() - now);
  const { first } = ahead.get(by) ?? { first: shows };
  // A difference of one or two milliseconds is a rounding error.
  const known = { first, jumped: Math.abs(shows - first) > 2 ? shows - first : 0 };
  ahead.set(by, known);
  return known.jumped;
}
