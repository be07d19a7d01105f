// Divides a machine's processors among the nodes of `Cluster.local`, which publish their needs in a shared file.

import { constants, openSync, readSync, writeSync } from 'node:fs';
import { orUndefined } from '@muster/base';

/** The nodes that one service has started on its machine. They share its processors and memory. */
export interface LocalNodes {
  /** The process of the service. */
  readonly service: number;
  readonly count: number;
  /** This node's position among them, from 0. */
  readonly index: number;
  /** The file in which each says how many processors it needs. */
  readonly file: string;
}

/** The processor needs that local nodes publish to each other. */
export interface Board {
  /** Says how many processors this node needs. */
  write(need: number): void;
  /** The sum of the needs that the others have published within `withinMs`. */
  read(withinMs: number): number;
}

/** Time between two announcements, and how long an announcement is valid, in ms. */
const everyMs = 50;
const holdsMs = 250;

/** Divides the processors among local nodes. Each has an equal part, and may use the processors that the others leave. */
export class CpuShares {
  /** The processors that this node may use. */
  share: number;
  readonly #processors: number;
  readonly #equal: number;
  readonly #board: Board;
  /** The highest need since the last announcement. */
  #peak = 0;
  #announcedAt = -Infinity;
  #claimedAt = -Infinity;

  constructor(processors: number, nodes: number, board: Board) {
    this.#processors = processors;
    this.#equal = this.share = Math.max(1, processors / nodes);
    this.#board = board;
  }

  announce(need: number, now: number): void {
    this.#peak = Math.max(this.#peak, need);
    if (now - this.#announcedAt < everyMs) return;
    this.#board.write(this.#peak);
    this.#announcedAt = now;
    this.#peak = 0;
  }

  /** Jobs wait here. Returns the share from now on. */
  claim(need: number, now: number): number {
    this.announce(need, now);
    if (now - this.#claimedAt < everyMs) return this.share;
    // A burst reaches all nodes at once, so the others have not announced it yet.
    const isNew = now - this.#claimedAt > holdsMs;
    this.#claimedAt = now;
    this.share = isNew ? this.#equal : Math.max(this.#equal, this.#processors - this.#board.read(holdsMs));
    return this.share;
  }
}

/**
 * Opens the shared file, which has two numbers per node: the time of its last write, and its need. Without the file,
 * each node keeps to its equal part.
 */
export function boardIn({ file, count, index }: LocalNodes): Board {
  const fd = orUndefined(() => openSync(file, constants.O_RDWR | constants.O_CREAT, 0o600));
  const numbers = new Float64Array(2 * count);
  // oxlint-disable-next-line no-restricted-globals -- the one monotonic clock that all processes of a machine share
  const now = (): number => Number(process.hrtime.bigint()) / 1e6;
  return {
    write: (need) => void orUndefined(() => writeSync(fd as number, Float64Array.of(now(), need), 0, 16, 16 * index)),
    read(withinMs) {
      if (orUndefined(() => readSync(fd as number, numbers, 0, numbers.byteLength, 0)) === undefined) return Infinity;
      const since = now() - withinMs;
      let sum = 0;
      for (let node = 0; node < count; node += 1)
        if (node !== index && (numbers[2 * node] ?? 0) > since) sum += numbers[2 * node + 1] ?? 0;
      return sum;
    },
  };
}
