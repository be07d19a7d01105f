import { spoil } from '#chance';
import { defaults } from '../constants.ts';
import { readMemory } from '../read-memory.ts';

const blockSize = 262_144;

/** A smaller read would keep a block that is mostly empty. */
const minLending = blockSize / 2;

/** A smaller message is copied, and a smaller read ends a series of large ones. */
const minLarge = defaults.frame / 2;

/** Number of blocks that wait for other reads: as much as is in flight, and as much again that waits for it. */
const maxUnused = (2 * defaults.inFlightMax) / blockSize;

/** For all sockets without a block, since each chunk is handled before the next one is read. */
const common = readMemory(blockSize);

/** A full garbage collection frees them, so an idle node keeps none. */
let unused: WeakRef<Block[]> | undefined;

/** The block whose chunk is being handled, if it may be lent. */
let lending: Block | undefined;

/** Memory for one read. It is used again when all who hold it have released it. If one never does, it is left to the garbage collector. */
export class Block {
  readonly bytes: Buffer = readMemory(blockSize);
  #holds = 0;

  hold(): this {
    this.#holds += 1;
    return this;
  }

  release(): void {
    this.#holds -= 1;
    if (this.#holds > 0) return;
    spoil(this.bytes);
    const blocks = unused?.deref();
    if (blocks === undefined) unused = new WeakRef([this]);
    else if (blocks.length < maxUnused) blocks.push(this);
  }
}

/** A message that stays where it was read. */
export interface Loan {
  readonly parts: readonly Uint8Array[];
  /** To be released when nothing needs the parts any more. */
  readonly block: Block;
}

/** Keeps a message whose large last part is in the chunk that is being handled. Undefined: it has to be copied. */
export function loanOf(parts: readonly Uint8Array[]): Loan | undefined {
  const last = parts.at(-1);
  if (lending === undefined || last === undefined) return undefined;
  if (last.length < minLarge || last.buffer !== lending.bytes.buffer) return undefined;
  return { parts: parts.map((part) => (part === last ? part : Buffer.from(part))), block: lending.hold() };
}

/**
 * The `onread` option of a socket whose rows are passed on. While much arrives at once, each read gets a block of its own, from which a
 * channel sends without a copy.
 */
export class LendingReads {
  readonly #take: (chunk: Buffer) => void;
  readonly #mayMove: () => boolean;
  #block: Block | undefined;

  /**
   * `take` must not throw, and must copy what it keeps, or ask `loanOf`. `mayMove`: whether the next read may go to other memory. If not,
   * nothing is lent.
   */
  constructor(take: (chunk: Buffer) => void, mayMove: () => boolean) {
    this.#take = take;
    this.#mayMove = mayMove;
  }

  /** Where the next read goes. */
  readonly buffer = (): Buffer => this.#block?.bytes ?? common;

  /** So many bytes were read. */
  readonly callback = (size: number): boolean => {
    const block = this.#block;
    const chunk = this.buffer().subarray(0, size);
    const moves = (block !== undefined || size >= minLending) && this.#mayMove();
    lending = moves && size >= minLending ? block : undefined;
    try {
      this.#take(chunk);
    } finally {
      lending = undefined;
    }
    if (moves && block !== undefined) block.release();
    else spoil(chunk);
    if (moves) this.#block = size < minLarge ? undefined : (unused?.deref()?.pop() ?? new Block()).hold();
    return true;
  };
}
