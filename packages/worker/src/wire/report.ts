// The reports with which an executor tells its node of failures that the end of a task does not show.

/**
 * - `own`: the task is Muster's own traffic.
 * - `began`: it is the attempt `number` of the checkpoint `series`.
 * - `lines`: it has logged these lines last, which no notice brings. With the detail `afterNotices`, no notice follows.
 * - `failed`: the checkpoint has failed, however its task ends.
 * - `item`: an item of the batch has failed. `items`: `number` of them have succeeded.
 */
export const reportKinds = ['own', 'began', 'lines', 'failed', 'item', 'items'] as const;

export const afterNotices = 'after-notices';

/** The details that the node needs to count and show failures, and cannot see in the end of a task. Fields that do not apply are empty. */
export interface Report {
  readonly is: (typeof reportKinds)[number];
  readonly number: number;
  readonly series: string;
  readonly code: string;
  readonly detail: string;
  readonly message: string;
  /** These three are packed. `given`: the arguments. */
  readonly lines: readonly Uint8Array[];
  readonly given: Uint8Array;
  readonly error: Uint8Array;
}

const nothing = new Uint8Array(0);

export const emptyReport: Omit<Report, 'is'> = {
  number: 0,
  series: '',
  code: '',
  detail: '',
  message: '',
  lines: [],
  given: nothing,
  error: nothing,
};

/** How many log lines a failure shows. */
export const shownLines = 20;

/** Larger arguments are not decoded to be shown. */
export const maxShownArgs = 65_536;
