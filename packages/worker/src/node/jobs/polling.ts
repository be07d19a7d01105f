import type { Clock } from '@muster/rexi';

/** The longest time for which the agent polls after a job has begun or ended, in ms. */
const maxPollMs = 0.3;

/**
 * A gap is the time between one start or end of a job and the next. A gap of at most `maxPollMs` earns a point, and a
 * longer one costs `lost`. So polling needs about four of five gaps to be short.
 */
const points = { needed: 16, max: 32, lost: 4 };

/** The number of gaps in a round. The first two rounds of each cycle are trials. */
const gapsPerRound = 64;
const roundsPerCycle = 16;

/** Polling is used only if it shortens the gaps to this fraction. */
const worthwhile = 0.97;

/** The result of a trial is capped at this ratio, so that an outlier is soon forgotten. */
const maxShare = 2;

/** The weight of the latest trial. One garbage collection changes its result by as much as polling gains on many machines. */
const weight = 0.2;

/**
 * Keeps the agent's event loop awake while a nearby caller runs short jobs one after the other. With several jobs at once there
 * is always something to do, or they need the processors.
 *
 * Without it, an inline call takes about 15 % longer on an idle machine. On a busy one it gains nothing
 * (`npm run bench -- call --only call/inline`).
 */
export class Polling {
  readonly #clock: Pick<Clock, 'now' | 'soon'>;
  readonly #probe: PollingProbe = new PollingProbe();
  #jobs = 0;
  #points = 0;
  /** When the last job began or ended, if it was the only one. */
  #since = -Infinity;
  #isScheduled = false;

  constructor(clock: Pick<Clock, 'now' | 'soon'>) {
    this.#clock = clock;
  }

  began(): void {
    this.#jobs += 1;
    this.#endGap();
  }

  ended(): void {
    this.#endGap();
    this.#jobs -= 1;
  }

  #endGap(): void {
    const now = this.#jobs === 1 ? this.#clock.now() : -Infinity;
    const gap = this.#jobs === 1 ? now - this.#since : Infinity;
    this.#since = now;
    // A single long pause must not decide a trial.
    if (this.#points >= points.needed) this.#probe.add(Math.min(gap, 2 * maxPollMs));
    this.#points = gap <= maxPollMs ? Math.min(points.max, this.#points + 1) : Math.max(0, this.#points - points.lost);
    if (!this.#isScheduled) this.#poll();
  }

  /** Keeps a callback pending, so that the event loop checks its sockets without sleeping. */
  readonly #poll = (): void => {
    const isWanted = this.#points >= points.needed && this.#probe.polls;
    this.#isScheduled = isWanted && this.#clock.now() < this.#since + maxPollMs;
    if (this.#isScheduled) this.#clock.soon(this.#poll);
  };
}

/**
 * Measures repeatedly whether polling helps: it does harm if the processes that the agent waits for need its processor.
 * One round sleeps, the next one polls, and the rest of the cycle does what was faster in the recent trials.
 */
class PollingProbe {
  /** Whether the agent polls in this round. */
  polls = false;
  #gaps = 0;
  #sleptMs = 0;
  #polledMs = 0;
  /** The length of gaps with polling, as a share of those without. Undefined: there was no trial yet. */
  #share: number | undefined;

  add(gapMs: number): void {
    if (this.#gaps < gapsPerRound) this.#sleptMs += gapMs;
    else if (this.#gaps < 2 * gapsPerRound) this.#polledMs += gapMs;
    this.#gaps += 1;
    if (this.#gaps === gapsPerRound) this.polls = true;
    else if (this.#gaps === 2 * gapsPerRound) this.#decide();
    else if (this.#gaps === roundsPerCycle * gapsPerRound) this.#beginCycle();
  }

  #decide(): void {
    const latest = this.#polledMs < maxShare * this.#sleptMs ? this.#polledMs / this.#sleptMs : maxShare;
    this.#share = this.#share === undefined ? latest : this.#share + weight * (latest - this.#share);
    this.polls = this.#share < worthwhile;
  }

  #beginCycle(): void {
    this.polls = false;
    this.#gaps = this.#sleptMs = this.#polledMs = 0;
  }
}
