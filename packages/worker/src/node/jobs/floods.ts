import type { Group } from '../../contract/executor.ts';

/** A stream is short if it ends within this time, in ms. A process takes longer to start. */
const shortMs = 50;

/** A stream is long if it lasts beyond this time, in ms. One in between may only have met a cold process or a busy machine. */
const longMs = 250;

/** A flood begins after this many short streams that overlap with later requests. Each stream in between counts against them. */
const floodSize = 16;

/** No more are counted, so that a flood ends soon after its streams have become slower. */
const maxCounted = 100;

/** A flood is over when no stream has ended for this long, in ms. */
const pauseMs = 100;

interface Traffic {
  /** Number of streams that wait or run. */
  open: number;
  latestRequest: number;
  /** The count of short streams, and when the last stream ended. */
  short: number;
  endedAt: number;
}

/**
 * Says which generators that spread belong together: the parts of a request, or all streams of a job that floods the node with short ones.
 * A process for each of those would cost far more than they do. One long stream, or a pause, ends the flood.
 */
export class Floods {
  readonly #byName: Map<string, Traffic> = new Map();

  /** A stream of this job has arrived. */
  enter(name: string, request: number): void {
    const traffic = this.#of(name);
    traffic.open += 1;
    traffic.latestRequest = request;
  }

  /** It has ended. `began` is undefined if it has never run. */
  leave(name: string, request: number, began: number | undefined, now: number): void {
    const traffic = this.#of(name);
    traffic.open -= 1;
    if (began === undefined) return;
    // Streams that share a process delay each other, so each of the others adds a millisecond.
    const ms = now - began - traffic.open;
    if (ms > longMs || began - traffic.endedAt > pauseMs) traffic.short = 0;
    if (ms > shortMs) traffic.short = Math.max(0, traffic.short - 1);
    else if (request !== traffic.latestRequest) traffic.short = Math.min(maxCounted, traffic.short + 1);
    traffic.endedAt = now;
  }

  groupOf(name: string, request: number, now: number): Group {
    const { short, endedAt } = this.#of(name);
    return short >= floodSize && now - endedAt <= pauseMs ? name : request;
  }

  #of(name: string): Traffic {
    let traffic = this.#byName.get(name);
    if (traffic === undefined) this.#byName.set(name, (traffic = { open: 0, latestRequest: 0, short: 0, endedAt: 0 }));
    return traffic;
  }
}
