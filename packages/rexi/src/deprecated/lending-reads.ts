import { readMemory } from '@muster/base';

let memory: Buffer | undefined;

/** @deprecated Give the socket's `onread` option a buffer of your own. */
export class LendingReads {
  /** Where the next read goes. */
  readonly buffer = (): Buffer => (memory ??= readMemory(262_144));
  /** So many bytes were read. */
  readonly callback: (size: number) => boolean;

  /** `take` must not throw, and must copy what it keeps. */
  constructor(take: (chunk: Buffer) => void, _mayMove: () => boolean) {
    this.callback = (size) => (take(this.buffer().subarray(0, size)), true);
  }
}
