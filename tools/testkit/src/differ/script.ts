// Runs the script of a `muster-differ` job: the steps that yield values, wait, fail or hang.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Script, Step } from './program.ts';
import { make } from './values.ts';

/** The inputs of a script, in both worlds. */
export interface Surroundings {
  readonly part: number;
  readonly given: unknown;
  readonly signal: AbortSignal;
  readonly say: (value: unknown) => void;
}

/** A row with its origin. */
export interface Labelled {
  /** Unique among the rows of all parts, and ascending within each part. */
  readonly at: number;
  readonly part: number;
  readonly value: unknown;
}

/** An upper limit for the number of parts. */
const parts = 1_000;

export const isLabelled = (row: unknown): row is Labelled => typeof row === 'object' && row !== null && 'at' in row;

/** Performs a script. The same code runs on nodes and in plain JavaScript. */
export async function* follow({ steps, labelled = false }: Script, around: Surroundings): AsyncGenerator<unknown> {
  const { part } = around;
  let n = 0;
  for (const step of steps) {
    if (step.part !== undefined && step.part !== part) continue;
    for await (const value of take(step, around)) yield labelled ? { at: n++ * parts + part, part, value } : value;
  }
}

async function* take(step: Step, { given, signal, say }: Surroundings): AsyncGenerator<unknown> {
  switch (step.do) {
    case 'give': {
      const { value, times = 1 } = step;
      for (let i = 0; i < times; i += 1) yield make(value);
      return;
    }
    case 'reuse': {
      const row = { count: 0, list: [0] };
      for (; row.count < step.times; row.count += 1, row.list.push(row.count)) yield row;
      return;
    }
    case 'echo':
      return yield given;
    case 'wait':
      await sleep(step.ms);
      return;
    case 'say':
      return say(make(step.value));
    case 'fail':
      throw make(step.error);
    case 'hang':
      await sleep(2 ** 30, undefined, { signal });
      return;
  }
}
