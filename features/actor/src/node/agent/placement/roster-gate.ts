// Holds back a session's messages to durable actors until its coordinator has brought the node the current roster.

import type { Clock, Timer } from '@muster/rexi';
import type { SessionView } from '@muster/worker/extension';

/** Milliseconds after which messages go on if their coordinator has begun no introduction, as with a node that drains. */
const unannouncedMs = 5_000;
/**
 * The limit once an introduction has begun: longer than its three rounds of requests can take. An actor that starts
 * sooner may get an outdated log.
 */
const announcedMs = 35_000;

/**
 * Holds back messages to durable actors, once in each session, until the coordinator has brought the roster from other
 * nodes (the introduction). A node cannot know by itself that it was given up while it was away, or that other nodes
 * hold logs.
 */
export class RosterGate {
  readonly #clock: Clock;
  readonly #isNeeded: () => boolean;
  readonly #over: WeakSet<SessionView> = new WeakSet();
  readonly #waiting: Map<SessionView, { readonly timer: Timer; readonly runs: (() => void)[] }> = new Map();

  constructor(clock: Clock, isNeeded: () => boolean) {
    this.#clock = clock;
    this.#isNeeded = isNeeded;
  }

  isOver(session: SessionView): boolean {
    if (this.#over.has(session)) return true;
    if (session.isGuest !== true && this.#isNeeded()) return false;
    this.end(session);
    return true;
  }

  /** The coordinator has begun to ask, and will say when it is done. */
  begin(session: SessionView): void {
    if (!this.#over.has(session)) this.#hold(session, announcedMs);
  }

  /** Calls `run` at once, or in order when the introduction is over. */
  after(session: SessionView, run: () => void): void {
    if (this.isOver(session)) return run();
    if (!this.#waiting.has(session)) this.#hold(session, unannouncedMs);
    this.#waiting.get(session)?.runs.push(run);
  }

  end(session: SessionView): void {
    const { timer, runs = [] } = this.#waiting.get(session) ?? {};
    this.#over.add(session);
    this.#waiting.delete(session);
    timer?.cancel();
    for (const run of runs) run();
  }

  #hold(session: SessionView, ms: number): void {
    const { timer, runs = [] } = this.#waiting.get(session) ?? {};
    timer?.cancel();
    this.#waiting.set(session, { timer: this.#clock.after(ms, () => this.end(session)), runs });
  }
}
