// The plan that `explain` returns for a request, and its text form.
import type { ErrorCode, Trace } from '@muster/base';

/** Why an attempt was made: the first one of its part, a race, a slow attempt, or a failed one. */
export type CopyReason = 'first' | 'race' | 'hedge' | 'replacement';

/** One attempt of a part. Times are in ms since the start of the request. */
export interface CopyPlan {
  readonly node: string;
  /** The release on which it ran. Absent: unknown. */
  readonly release?: string;
  /** Undefined if the node was not up. */
  readonly ref: string | undefined;
  readonly why: CopyReason;
  /** When the attempt was sent. */
  readonly cast: number;
  /** When the attempt was ready to send rows, or had its value. Undefined: never. */
  readonly ready: number | undefined;
  /** When its first rows arrived. Absent: none have, or the job gives a value. */
  readonly firstRow?: number;
  /**
   * How long its stream had no row to read. This is highest for a slow shard, since the others wait for their reader.
   */
  readonly awaited?: number;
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

/** The record of a request: which nodes it asked, when, why, and with which result. */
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
  /** Present if the answer comes from several releases. `unknown` stands for nodes that know none. */
  readonly mixedReleases?: readonly string[];
  /** For `groups`: the ms since all shards had answered and reading began, and the nodes that combined them. None: the service did. */
  readonly combining?: { readonly took: number; readonly parts: readonly PartPlan[] };
  /** The plan as text, with one line per attempt. */
  toString(): string;
}

/** Adds `toString`. It is not enumerable, because the plan may be logged as data. */
export function printable(plan: Omit<RequestPlan, 'toString'>): RequestPlan {
  const used = plan.parts.flatMap(({ copies }) =>
    copies.filter((one) => one.outcome === 'answered' || 'firstRow' in one),
  );
  const releases = new Set(used.map(({ release = 'unknown' }) => release));
  if (releases.size > 1) Object.assign(plan, { mixedReleases: [...releases].sort() });
  return Object.defineProperty(plan, 'toString', { value: () => asText(plan) });
}

/** Joins the parts of several requests. Each began `at` ms after the first, and its times are shifted by that. */
export function joinedParts(steps: readonly { readonly plan: RequestPlan; readonly at: number }[]): PartPlan[] {
  return steps.flatMap(({ plan, at }) =>
    plan.parts.map((part) => ({ ...part, copies: part.copies.map((copy) => later(copy, at)) })),
  );
}

function later(copy: CopyPlan, by: number): CopyPlan {
  const moved = { ...copy };
  for (const name of ['cast', 'ready', 'firstRow', 'ended'] as const) {
    const time = copy[name];
    if (time !== undefined) moved[name] = time + by;
  }
  return moved;
}

/** Formats a plan: one line for the request, and one per attempt. */
function asText(plan: Omit<RequestPlan, 'toString'>): string {
  const { id, job, outcome, waited, took, rows, parts, combining, mixedReleases: mixed } = plan;
  const head = `request ${id} of ${job}: ${outcome ?? 'under way'} after ${ms(took)}, ${ms(waited)} of them waiting; ${rows} rows of ${parts.length} parts${mixed ? `; mixed releases: ${mixed.join(', ')}` : ''}`;
  const reducers = combining?.parts.map((part) => ({ ...part, shard: 'combining' })) ?? [];
  const lines = [...parts, ...reducers].flatMap(({ shard = '-', copies }) =>
    copies.length === 0
      ? [[String(shard), 'no node was asked']]
      : copies.map((copy, i) => [i === 0 ? String(shard) : '', ...cells(copy), (mixed && copy.release) ?? '']),
  );
  const widths = lines.reduce<number[]>((most, line) => line.map((cell, i) => Math.max(most[i] ?? 0, cell.length)), []);
  return [
    combining === undefined ? head : `${head}; ${ms(combining.took)} for combining and reading`,
    ...lines.map(
      (line) =>
        `  ${line
          .map((cell, i) => cell.padEnd(widths[i] ?? 0))
          .join('  ')
          .trimEnd()}`,
    ),
  ].join('\n');
}

function cells({ node, ref = 'not cast', why, cast, ready, firstRow, awaited, ended, outcome }: CopyPlan): string[] {
  const steps = [
    `asked at ${ms(cast)}`,
    ...(ready === undefined ? [] : [`ready at ${ms(ready)}`]),
    ...(firstRow === undefined ? [] : [`first row at ${ms(firstRow)}`]),
    ...(awaited === undefined ? [] : [`rows awaited for ${ms(awaited)}`]),
    ...(ended === undefined ? [] : [`${outcome} at ${ms(ended)}`]),
  ];
  return [node, ref, why, steps.join(', ')];
}

function ms(time: number): string {
  return `${Math.round(10 * time) / 10} ms`;
}
