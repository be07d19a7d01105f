import { describe, expect, it } from 'vitest';
import { constants } from '../constants.ts';
import { InFlightLimit } from './in-flight.ts';

const KiB = 1024;
const MiB = 2 ** 20;

interface Link {
  /** Bytes per millisecond. */
  readonly rate: number;
  /** Milliseconds there and back. */
  readonly roundTrip: number;
  /** What the peer's clock is ahead. */
  readonly ahead?: number;
  /** Milliseconds that the peer lets each frame wait. */
  readonly busy?: number;
}

/** Fills the limit again and again, and has the last frame of each round acked. */
class Rounds {
  readonly limit: InFlightLimit = new InFlightLimit(constants());
  #now = 1_000;
  #number = 0;

  /** The limit after so many rounds. */
  pass(rounds: number, { rate, roundTrip, ahead = 0, busy = 0 }: Link): number {
    for (let round = 0; round < rounds; round += 1) {
      const { bytes } = this.limit;
      const queued = Math.max(0, bytes / rate - roundTrip) + busy;
      this.#number += 1;
      this.limit.sent(this.#number, this.#number === 1 ? 0 : bytes, this.#now);
      const read = this.#now + roundTrip / 2 + (this.#number === 1 ? 0 : queued);
      this.#now = read + roundTrip / 2;
      this.limit.acked(this.#number, this.#now, read + ahead);
    }
    return this.limit.bytes;
  }
}

describe('The in-flight limit', () => {
  it('starts with an eighth of the constant, and doubles with each round without a queue', () => {
    const rounds = new Rounds();
    const link = { rate: 50_000, roundTrip: 80 };
    expect(rounds.pass(1, link)).toBe(32 * KiB);
    expect(rounds.pass(3, link)).toBe(256 * KiB);
    expect(rounds.pass(20, link)).toBe(4 * MiB);
  });

  it.each([
    [1_000, 20],
    [1_000, 80],
    [12_000, 20],
    [100, 20],
  ])(
    'at %i bytes a millisecond and a round trip of %i ms, becomes what keeps the link busy for a moment',
    (rate, roundTrip) => {
      const bytes = new Rounds().pass(60, { rate, roundTrip });
      expect(bytes / rate - roundTrip).toBeGreaterThan(10);
      expect(bytes / rate - roundTrip).toBeLessThan(55);
    },
  );

  it('does not depend on what the clock of the peer shows', () => {
    const link = { rate: 1_000, roundTrip: 20 };
    const same = new Rounds().pass(40, link);
    for (const ahead of [-900, 1e9]) expect(new Rounds().pass(40, { ...link, ahead })).toBe(same);
  });

  it('follows a link that becomes slower, longer or faster', () => {
    const rounds = new Rounds();
    rounds.pass(40, { rate: 10_000, roundTrip: 20 });
    expect(rounds.pass(40, { rate: 1_000, roundTrip: 20 })).toBeLessThan(80_000);
    expect(rounds.pass(60, { rate: 1_000, roundTrip: 100 })).toBeGreaterThan(100_000);
    expect(rounds.pass(60, { rate: 10_000, roundTrip: 100 })).toBeGreaterThan(1_000_000);
  });

  it('does not keep a fast link idle because its peer is busy', () => {
    const rounds = new Rounds();
    rounds.pass(20, { rate: 100_000, roundTrip: 1 });
    expect(rounds.pass(100, { rate: 100_000, roundTrip: 1, busy: 100 })).toBeGreaterThan(2 * MiB);
  });

  it('never falls below 4 KiB', () => {
    expect(new Rounds().pass(40, { rate: 1, roundTrip: 20 })).toBe(4 * KiB);
  });
});
