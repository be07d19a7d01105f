/** `EngineError`, the error of workflows and their documents, with its codes and the details that it carries. */
import { hideRetryable, MusterError } from '@muster/base';

/** All errors of the engine and its document: a closed list. `says` describes the error, and `todo` is advice. */
export const engineCodes = {
  conflict: {
    says: 'somebody else has changed the same part of the document',
    todo: 'Read it again, and repeat the change; `conflicts` has the fields and both values.',
  },
  not_found: { says: 'nothing in the document has this path or id', todo: 'Check the path.' },
  ambiguous: { says: 'several nodes have this path', todo: 'Use `find`, or add a name or type to the path.' },
  gone: {
    says: 'this revision of the document is not kept any more',
    todo: 'Begin a new transaction, or watch from the present revision.',
  },
  not_declared: {
    says: 'the checkpoint used a part of the document that it has not declared',
    todo: 'Add the path to `reads` or `writes` where the checkpoint is registered.',
  },
  bad_options: { says: 'an argument is wrong', todo: 'Correct it.' },
  busy: {
    says: 'another process executes this run',
    todo: 'Wait until it has finished, or cancel the run with `muster runs cancel`.',
  },
  taken_over: { says: 'another process has taken over this run', todo: 'Watch it with `muster runs`.' },
  cancelled: { says: 'the run was cancelled', todo: 'Execute it again to continue.' },
  failed: { says: 'a checkpoint failed', todo: 'Remove the cause, and execute the run again: it continues there.' },
  changed: {
    says: 'completed checkpoints have changed',
    todo: "To undo and repeat them and all later ones, pass `changed: 'again'` or `--changed again`. To keep them, pass `'keep'`, or accept each.",
  },
  unknown_run: { says: 'there is no such run', todo: 'Check its name; `muster runs` lists all.' },
  newer_format: { says: 'a later version of Muster has stored this run', todo: 'Upgrade the node.' },
  unavailable: { says: 'the document cannot be reached', todo: 'Check the nodes, and try again.' },
} as const;

/** The `code` of a `EngineError`. */
export type EngineErrorCode = keyof typeof engineCodes;

const retryable: ReadonlySet<EngineErrorCode> = new Set(['conflict', 'busy', 'unavailable']);

/** One field that two transactions have changed. */
export interface Conflict {
  /** The path of the node. */
  readonly path: string;
  readonly id: string;
  /** The name of the field; `@name`, `@place` and `@node` stand for the name, the place in the tree, and the node itself, `@read` for the answer to a question. */
  readonly field: string;
  /** The value that this transaction has written. `undefined`: it has removed the field, or only read it. */
  readonly mine: unknown;
  /** The value in the document. */
  readonly theirs: unknown;
}

/** How an execution has ended. */
export interface RunResult {
  readonly status: 'completed' | 'paused' | 'failed' | 'cancelled';
  /** Checkpoints that failed, in the order in which they did. */
  readonly failed: readonly string[];
}

export interface EngineErrorContext {
  readonly result?: RunResult | undefined;
  readonly detail?: string | undefined;
  readonly conflicts?: readonly Conflict[] | undefined;
  /** Advice that replaces the default one. */
  readonly todo?: string | undefined;
  readonly cause?: unknown;
}

/** Every failure of the engine. */
export class EngineError extends MusterError<EngineErrorCode> {
  override readonly name: string = 'EngineError';
  readonly detail: string | undefined;
  /** The fields that could not be merged. */
  readonly conflicts: readonly Conflict[];
  /** How the execution has ended, if a checkpoint has failed or it was cancelled. */
  readonly result: RunResult | undefined;

  /** The message without the advice. */
  readonly text: string;
  /** The advice. */
  readonly todo: string;

  constructor(code: EngineErrorCode, context: EngineErrorContext = {}) {
    const { detail, conflicts = [] } = context;
    const { says } = engineCodes[code];
    const todo = context.todo ?? engineCodes[code].todo;
    // The detail of a wrong argument says all that there is to say.
    const isWhole = code === 'bad_options' && detail !== undefined;
    const sentence = isWhole ? detail : `${says}${detail === undefined ? '' : `: ${detail}`}`;
    const text = `${sentence[0]?.toUpperCase()}${sentence.slice(1)}`;
    super(code, isWhole ? `${text}.` : `${text}. ${todo}`, context);
    hideRetryable(this, retryable.has(code));
    this.text = text;
    this.todo = todo;
    this.detail = detail;
    this.conflicts = conflicts;
    this.result = context.result;
  }
}
