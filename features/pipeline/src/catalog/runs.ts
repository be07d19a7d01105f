// Run-length encoded lists of numbers, in which a pipeline's catalog and its clients pass rows and blocks.

import { isInteger } from '@muster/base';

/** A run-length encoded list of numbers: `[first, count, first, count, …]`. Rows of one put are neighbours, so most lists are one run. */
export type Runs = readonly number[];

/** Adds a number to the end of a list that is being made. */
export function append(runs: number[], value: number, count = 1): void {
  const last = runs.length - 2;
  if (last >= 0 && (runs[last] as number) + (runs[last + 1] as number) === value) (runs[last + 1] as number) += count;
  else runs.push(value, count);
}

export function runsOf(values: Iterable<number>): number[] {
  const runs: number[] = [];
  for (const value of values) append(runs, value);
  return runs;
}

export function* eachOf(runs: Runs): Generator<number, void> {
  for (let at = 0; at < runs.length; at += 2) {
    const first = runs[at] as number;
    const end = first + (runs[at + 1] as number);
    for (let value = first; value < end; value += 1) yield value;
  }
}

export function countOf(runs: Runs): number {
  let count = 0;
  for (let at = 1; at < runs.length; at += 2) count += runs[at] as number;
  return count;
}

/** The part of a list from its element `start` to before `end`. */
export function sliceRuns(runs: Runs, start: number, end: number): number[] {
  const part: number[] = [];
  let passed = 0;
  for (let at = 0; at < runs.length && passed < end; at += 2) {
    const [first, count] = [runs[at] as number, runs[at + 1] as number];
    const from = Math.max(0, start - passed);
    const to = Math.min(count, end - passed);
    if (from < to) append(part, first + from, to - from);
    passed += count;
  }
  return part;
}

/** Whether a value is a list of runs: whole numbers from 0 on, with counts from 1 on. */
export function isRuns(value: unknown): value is Runs {
  return Array.isArray(value) && value.length % 2 === 0 && value.every((part, at) => isInteger(part, at % 2));
}

/** Splits a list into the numbers that are in `some` and the others, both in their order. */
export function splitRuns(runs: Runs, some: Runs): [among: Runs, others: Runs] {
  const count = countOf(some);
  const first = sliceRuns(runs, 0, count);
  // A stream finishes a large claim from its front, a few rows at a time.
  if (first.join() === some.join()) return [first, sliceRuns(runs, count, countOf(runs))];
  const wanted = new Set(eachOf(some));
  const [among, others]: [number[], number[]] = [[], []];
  for (const number of eachOf(runs)) append(wanted.has(number) ? among : others, number);
  return [among, others];
}
