import type { DecimalMark } from './table-numbers.ts';

/** What is known of a file besides its name. */
export interface Reading {
  /** The field that names a row. Undefined: the error says which fields there are. */
  readonly key: string | undefined;
  /** Undefined: the numbers of the file tell. */
  readonly decimal?: DecimalMark | undefined;
  /** Gets a sentence about cells that were read, but perhaps not as they were meant. */
  readonly warn?: ((text: string) => void) | undefined;
}
