import type { Constants } from '@muster/rexi';
import type { FaultKind } from '../faults/fault.ts';
import type { Ending, Mode } from '../simulate.ts';

/** A variant of the protocol that the models also have: the missing rules, the faults, and whether a claim still holds. */
export interface Variant {
  /** The switches of the model. */
  readonly name: string;
  /** The claim of the model, and the corresponding rules of the checker. */
  readonly claim: string;
  readonly rules: readonly string[];
  readonly outcome: 'holds' | 'fails';
  /** For a result that differs from the model: the additional rule of the code that makes the claim hold. */
  readonly because?: string;
  readonly faults: readonly FaultKind[];
  /** How the coordinator ends. Default: closed. */
  readonly ending?: Ending;
  readonly mode?: Mode;
  readonly constants?: Partial<Constants>;
  /** Removes the missing rules from the protocol. Returns a function that restores them. */
  readonly take: () => () => void;
}

/** A variant of the models that the code cannot simulate, and the reason. */
export interface Untold {
  readonly name: string;
  readonly because: string;
}
