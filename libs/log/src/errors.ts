// `LogError`, the error of all log operations, and its codes.
import { explained, hideRetryable, MusterError } from '@muster/base';

/** How a log operation can fail: a closed list. `says` is what happened, `todo` what the reader of the error can do. */
export const logCodes = {
  conflict: {
    says: 'the log does not end where the writer or reader expected',
    todo: 'Another writer has appended: read the log again before you write, or leave it to the other writer.',
  },
  trimmed: { says: 'entries behind this position were trimmed', todo: 'Begin with the oldest entry that is there.' },
  too_large: { says: 'the values are too large for one append', todo: 'Append less at a time.' },
  full: { says: 'there is no room for the entries', todo: 'Trim logs, or give the store more room.' },
  unavailable: {
    says: 'the store of the log cannot be used, or did not answer in time',
    todo: 'Check that it runs. The entries of a failed append may be there: read before you append again.',
  },
  cancelled: { says: 'the reader cancelled', todo: 'Nothing: this was asked for.' },
  closed: { says: 'the log was closed', todo: 'Open it again.' },
  corrupt: { says: 'the stored bytes are no entries of a log', todo: 'Check who else writes to this place.' },
  newer_format: {
    says: 'a later build of Muster has written these entries',
    todo: 'Upgrade this process.',
  },
} as const;

/** The `code` of a `LogError`. */
export type LogErrorCode = keyof typeof logCodes;

const retryable: ReadonlySet<LogErrorCode> = new Set(['full', 'unavailable']);

export interface LogErrorContext {
  /** The name of the log. */
  readonly log?: string | undefined;
  /** The name of the store. */
  readonly store?: string | undefined;
  /** What exactly went wrong. It is added to the message. */
  readonly detail?: string | undefined;
  readonly cause?: unknown;
}

/** Every failure of a log. */
export class LogError extends MusterError<LogErrorCode> {
  override readonly name: string = 'LogError';
  readonly log: string | undefined;
  readonly store: string | undefined;
  readonly detail: string | undefined;

  constructor(code: LogErrorCode, context: LogErrorContext = {}) {
    const { log, store, detail } = context;
    const about = [log && `log ${JSON.stringify(log)}`, store && `store ${store}`];
    super(code, explained(logCodes[code], detail, about), context);
    hideRetryable(this, retryable.has(code));
    this.log = log;
    this.store = store;
    this.detail = detail;
  }
}
