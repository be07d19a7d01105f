// Failure detection for a channel: `Liveness` judges whether the peer is quiet, suspect or gone, and `HeartbeatTimer`
// runs the heartbeats.
import type { Constants } from '../constants.ts';
import type { Clock, Timer } from '../seams.ts';

/** A peer is quiet after this many heartbeat intervals without a byte or an ack. Acks are one interval late. */
const quietAfter = 2;

/** Detects a dead or stalled peer from times and byte counts. */
export class Liveness {
  readonly #constants: Constants;
  readonly #acks: boolean;
  #heard: number;
  #silent = false;
  /** When the peer last acked something new. */
  #acked: number;
  #isNotAcking = false;
  /** Since when this process runs without a stop. */
  #awake: number;
  /** When the kernel last accepted a byte, or had none to accept. */
  #moved: number;
  #taken = 0;

  /** `acks`: the peer must also ack what it receives. */
  constructor(constants: Constants, now: number, acks = false) {
    this.#constants = constants;
    this.#acks = acks;
    this.#heard = this.#acked = this.#awake = this.#moved = now;
  }

  /** When the last byte was received. */
  get heard(): number {
    return this.#heard;
  }

  get suspect(): boolean {
    return this.#silent || this.#isNotAcking;
  }

  /** Any byte counts as a heartbeat. Returns whether this ended the suspicion. */
  hear(now: number): boolean {
    const was = this.suspect;
    this.#heard = now;
    this.#silent = false;
    return was && !this.suspect;
  }

  /** The peer has acked something new, so it receives data. Returns whether this ended the suspicion. */
  reaches(now: number): boolean {
    const was = this.suspect;
    this.#acked = now;
    this.#isNotAcking = false;
    return was && !this.suspect;
  }

  /** This process was stopped, so missing data says nothing about the peer. */
  wasStopped(now: number): void {
    this.#moved = this.#awake = this.#acked = now;
  }

  /** The conversation continues over a new link. */
  moved(now: number): void {
    this.#moved = now;
    this.#taken = 0;
  }

  /** Whether the kernel has accepted none of the waiting bytes until the write deadline. */
  stalled(now: number, handedOver: number, queued: number): boolean {
    const taken = handedOver - queued;
    // Compares the accepted bytes, not the queue, which may be refilled as fast as it empties.
    if (queued === 0 || taken > this.#taken) this.#moved = now;
    this.#taken = taken;
    return now - this.#moved > this.#constants.write;
  }

  /** Whether nothing was received until the write deadline, so that the peer may be gone. */
  gone(now: number): boolean {
    return now - Math.max(this.#heard, this.#awake) > this.#constants.write;
  }

  /** Whether a heartbeat or an ack is missing. That is no suspicion yet, but the link may be cut. */
  isQuiet(now: number): boolean {
    const since = Math.min(this.#heard, this.#acks ? this.#acked : Infinity);
    return this.suspect || now - Math.max(since, this.#awake) > quietAfter * this.#constants.heartbeat;
  }

  /** Returns whether the peer becomes suspect now. */
  falls(now: number): boolean {
    const { heartbeat, suspectAfter } = this.#constants;
    const was = this.suspect;
    this.#silent ||= now - this.#heard > suspectAfter * heartbeat;
    // A heartbeat is acked together with the peer's next one, so acks are one interval late.
    this.#isNotAcking ||= this.#acks && now - this.#acked > (suspectAfter + 1) * heartbeat;
    return !was && this.suspect;
  }
}

/** The timer for heartbeats. `isLate`: it is more than an interval late, so this process was stopped. */
export class HeartbeatTimer {
  readonly #clock: Clock;
  readonly #interval: number;
  readonly #beat: (now: number, isLate: boolean) => void;
  #timer: Timer | undefined;
  #last = 0;
  #isStopped = false;

  constructor(clock: Clock, interval: number, beat: (now: number, isLate: boolean) => void) {
    this.#clock = clock;
    this.#interval = interval;
    this.#beat = beat;
  }

  /** Beats now, and then at each interval. */
  start(due: number = this.#clock.now()): void {
    const now = (this.#last = this.#clock.now());
    this.#beat(now, now - due > this.#interval);
    this.#beatIn(this.#interval, now);
  }

  /** Moves the next beat to half an interval from now, but at most one and a half behind the last one. */
  shift(): void {
    const now = this.#clock.now();
    const wait = Math.min(this.#interval / 2, this.#last + 1.5 * this.#interval - now);
    if (wait > 0) this.#beatIn(wait, now); // Otherwise it is due, and notices that this process was stopped.
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #beatIn(ms: number, now: number): void {
    this.#timer?.cancel();
    if (!this.#isStopped) this.#timer = this.#clock.after(ms, () => this.start(now + ms));
  }
}
