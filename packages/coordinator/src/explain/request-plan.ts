import type { ErrorCode, Trace } from '@muster/base';

/** Why an attempt was made: the first one of its part, a race, a slow attempt, or a failed one. */
export type CopyReason = 'first' | 'race' | 'hedge' | 'replacement';

/** One attempt of a part. Times are in ms since the start of the request. */
export interface CopyPlan {
  readonly node: string;
  /** Undefined if the node was not up. */
  readonly ref: string | undefined;
  readonly why: CopyReason;
  /** When the attempt was sent. */
  readonly cast: number;
  /** When the attempt was ready to send rows, or had its value. Undefined: never. */
  readonly ready: number | undefined;
  readonly ended: number | undefined;
  /** `answered`, `cancelled`, or the code of its error. Undefined: it is running. */
  readonly outcome: 'answered' | 'cancelled' | ErrorCode | undefined;
}

/** One part of a request. */
export interface PartPlan {
  readonly shard: number | string | undefined;
  /** The node whose answer was used. Undefined: none yet. */
  readonly answeredBy: string | undefined;
  readonly copies: readonly CopyPlan[];
}

/** What a request did: which nodes it asked, when, why, and with which result. */
export interface RequestPlan {
  /** The coordinator's incarnation and the request's number. */
  readonly id: string;
  readonly job: string;
  readonly trace: Trace | undefined;
  /** `done`, or the code of its error. Undefined: it is running. */
  readonly outcome: 'done' | ErrorCode | undefined;
  /** Milliseconds until the request was admitted and could reach its nodes. */
  readonly waited: number;
  /** The request's duration so far, in ms. */
  readonly took: number;
  /** Number of delivered rows or values. */
  readonly rows: number;
  readonly parts: readonly PartPlan[];
  /** The plan as text, with one line per attempt. */
  toString(): string;
}

/** Adds `toString`. It is not enumerable, because the plan may be logged as data. */
export function printable(plan: Omit<RequestPlan, 'toString'>): RequestPlan {
  return Object.defineProperty(plan, 'toString', { value: () => asText(plan) });
}

/** Formats a plan: one line for the request, and one per attempt. */
function asText({ id, job, outcome, waited, took, rows, parts }: Omit<RequestPlan, 'toString'>): string {
  const head = `request ${id} of ${job}: ${outcome ?? 'under way'} after ${ms(took)}, ${ms(waited)} of them waiting; ${rows} rows of ${parts.length} parts`;
  const lines = parts.flatMap(({ shard = '-', copies }) =>
    copies.length === 0
      ? [[String(shard), 'no node was asked']]
      : copies.map((copy, i) => [i === 0 ? String(shard) : '', ...cells(copy)]),
  );
  const widths = lines.reduce<number[]>((most, line) => line.map((cell, i) => Math.max(most[i] ?? 0, cell.length)), []);
  return [
    head,
    ...lines.map(
      (line) =>
        `  ${line
          .map((cell, i) => cell.padEnd(widths[i] ?? 0))
          .join('  ')
          .trimEnd()}`,
    ),
  ].join('\n');
}

function cells({ node, ref = 'not cast', why, cast, ready, ended, outcome }: CopyPlan): string[] {
  const steps = [
    `asked at ${ms(cast)}`,
    ...(ready === undefined ? [] : [`ready at ${ms(ready)}`]),
    ...(ended === undefined ? [] : [`${outcome} at ${ms(ended)}`]),
  ];
  return [node, ref, why, steps.join(', ')];
}

function ms(time: number): string {
  return `${Math.round(10 * time) / 10} ms`;
}
