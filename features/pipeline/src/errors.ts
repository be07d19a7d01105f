// The errors of a pipeline: `BatchError`, its codes, and messages that several files share.
import { explained, hideRetryable, MusterError } from '@muster/base';
import { StoreError } from '@muster/store';

/** The closed list of a pipeline's error codes. `says` describes the error, and `todo` is advice. */
export const batchCodes = {
  bad_request: { says: 'the call is not possible', todo: 'Correct its arguments.' },
  schema: { says: 'a column has another type', todo: 'Write the type that the column has, or use another column.' },
  timeout: { says: 'the time to wait is over', todo: 'Try again, or wait longer.' },
  expired: {
    says: 'the lease is over, and others may have the rows',
    todo: 'Extend it in time, or ask for a longer lease.',
  },
  gone: { says: 'the rows were removed', todo: 'Claim or list rows again.' },
  storage: { says: 'the storage failed', todo: 'See the cause. Nothing became visible, so you can repeat the call.' },
  unavailable: { says: 'the catalog cannot be reached', todo: 'See the cause, and try again later.' },
  cancelled: { says: 'the caller cancelled', todo: 'Nothing: this was asked for.' },
  closed: { says: 'it was closed', todo: 'Open it again.' },
} as const;

/** The `code` of a `BatchError`. */
export type BatchErrorCode = keyof typeof batchCodes;

const retryable: ReadonlySet<BatchErrorCode> = new Set(['timeout', 'storage', 'unavailable']);

/** The text of an error, without advice that is meant for others. */
export function reasonOf(error: unknown): string {
  const { detail, message } = error as { detail?: unknown; message?: unknown };
  return typeof detail === 'string' && error instanceof StoreError ? detail : String(message ?? error);
}

/** A row that a call has set aside. */
export interface AsideRow {
  readonly partition: string;
  readonly task: string;
  readonly row: number;
  readonly reason: string | undefined;
}

export const asideWarning = ({ partition, task, row, reason }: AsideRow): [subject: string, details: string] => [
  `The task "${task}" has set aside rows of "${partition}"`,
  `setAside() lists them, and retry() gives them back. Row ${row} has failed: ${reason ?? 'no reason'}`,
];

export const hadRows = (): BatchError =>
  new BatchError(
    'bad_request',
    'a checkpoint needs a catalog without rows, now or earlier; use a new name for the catalog',
  );

export const wasRestored = (): BatchError =>
  new BatchError('closed', 'the catalog was restored after this client was opened');

/** Every failure of a pipeline. */
export class BatchError extends MusterError<BatchErrorCode> {
  override readonly name: string = 'BatchError';
  /** The specific finding. */
  readonly detail: string | undefined;

  constructor(code: BatchErrorCode, detail?: string, context: { readonly cause?: unknown } = {}) {
    super(code, explained(batchCodes[code], detail?.replace(/\.$/, '')), context);
    hideRetryable(this, retryable.has(code));
    this.detail = detail;
  }
}

/** The error for an argument whose `rows` could be either row numbers or runs. `what` describes the argument. */
export const unclearRows = (what: string): BatchError =>
  new BatchError(
    'bad_request',
    `${what} does not say which rows it means; pass row numbers, a whole meta, or { partition, rows: BatchMeta.runs([4, 7]) }`,
  );
