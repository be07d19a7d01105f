#!/usr/bin/env node
/* oxlint-disable no-restricted-globals -- a command's own process: its output, its exit status and its clock */
import { badUsage, parseCommandLine } from '@muster/base/cli';
import { closeLabs } from '../chaos/lab/chaos-lab.ts';
import { Differ } from '../differ/differ.ts';
import type { Program } from '../differ/program.ts';
import { toldDifference, toldFailedSeed } from '../differ/story.ts';
import { orRefuse, wholeNumber } from './wrong-use.ts';

const usage = `muster-differ [--seeds 300] [--from 1]
    runs random programs on a cluster and in plain JavaScript, and compares the results
muster-differ --minutes 30 [--from n]
    runs as many as there is time for, new ones each time unless --from is given
muster-differ --seed n
    repeats the program of one seed
muster-differ --program '{"actions":[…]}'
    runs this program; a failure prints one
muster-differ --memory …
    runs all nodes in one process: several times as fast, for jobs only
`;

/** Interval between progress lines in ms. */
const telling = 10_000;

const { values: given } = await orRefuse('muster-differ', () =>
  parseCommandLine({
    options: {
      seeds: { type: 'string' },
      from: { type: 'string' },
      minutes: { type: 'string' },
      seed: { type: 'string' },
      program: { type: 'string' },
      memory: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  }),
);

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => void closeLabs().then(() => process.exit(1)));
process.stdout.on('error', () => process.exit(1)); // The reader has closed the pipe.
const say = (line: string): void => void process.stdout.write(`${line}\n`);

function programOf(text: string): Program {
  try {
    const program = JSON.parse(text) as Program;
    if (Array.isArray(program.actions)) return program;
  } catch {} // Both errors get the same message.
  throw badUsage('--program must be a program as JSON, as a failure prints it.');
}

async function many(differ: Differ): Promise<boolean> {
  const minutes = given.minutes === undefined ? undefined : wholeNumber('minutes', given.minutes);
  const count = minutes === undefined ? wholeNumber('seeds', given.seeds ?? '300') : Infinity;
  const from =
    given.from === undefined && minutes !== undefined ? Date.now() % 1e9 : wholeNumber('from', given.from ?? '1');
  const began = performance.now();
  const end = began + (minutes ?? Infinity) * 60_000;
  let [told, seed, failed] = [began, from, 0];
  const soFar = (): string =>
    `${seed - from} programs from seed ${from} on, ${failed} failed, ${((performance.now() - began) / 60_000).toFixed(1)} min`;
  for (; seed < from + count && performance.now() < end; seed += 1) {
    const failure = await differ.trySeed(seed);
    if (failure !== undefined) {
      failed += 1;
      say(`\n${toldFailedSeed(failure)}\n`);
    }
    if (performance.now() - told < telling) continue;
    told = performance.now();
    say(soFar());
  }
  say(soFar());
  return failed === 0;
}

async function one(differ: Differ, program: Program): Promise<boolean> {
  const difference = await differ.compare(program);
  if (difference === undefined) say('Both have the same result, and nothing is left.');
  else say(toldDifference(difference));
  return difference === undefined;
}

async function main(): Promise<boolean> {
  if (given.help) return (say(usage), true);
  const seed = given.seed === undefined ? undefined : wholeNumber('seed', given.seed);
  const own = given.program === undefined ? undefined : programOf(given.program);
  await using differ = new Differ({ memory: given.memory });
  const program = own ?? (seed === undefined ? undefined : differ.programOf(seed));
  // Awaited here, because the nodes end with this block.
  return program ? await one(differ, program) : await many(differ);
}

process.exitCode = (await orRefuse('muster-differ', main)) ? 0 : 1;
