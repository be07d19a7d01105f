#!/usr/bin/env node
/* oxlint-disable no-restricted-globals -- a command's own process: its output, its exit status and its clock */
// The command `muster-differ`: runs random programs on a cluster and in plain JavaScript, and reports differences.
import { badUsage, group, helpText, option, readFlags, toggle } from '@muster/base/cli';
import { closeLabs } from '../chaos/lab/chaos-lab.ts';
import { Differ } from '../differ/differ.ts';
import type { Program } from '../differ/program.ts';
import { toldDifference, toldFailedSeed } from '../differ/story.ts';
import { orRefuse, say, wholeNumber } from './command.ts';

const command = {
  about: 'muster-differ: runs random programs on a cluster and in plain JavaScript, and compares the results.',
  forms: {
    'muster-differ [options]': '',
  },
  flags: {
    seeds: option('N', 'how many programs', wholeNumber, 300),
    minutes: option('N', 'as many as there is time for, new ones each time unless --from is given', wholeNumber),
    from: option('N', 'the first seed (default 1)', wholeNumber),
    memory: toggle('runs all nodes in one process: several times as fast, for jobs only'),
    ...group('One program', {
      seed: option('N', 'repeats the program of this seed', wholeNumber),
      program: option('JSON', 'runs this program; a failure prints one', programOf),
    }),
  },
};

/** Interval between progress lines in ms. */
const progressMs = 10_000;

const given = await orRefuse('muster-differ', () => readFlags(process.argv.slice(2), command.flags));

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => void closeLabs().then(() => process.exit(1)));

function programOf(text: string): Program {
  try {
    const program = JSON.parse(text) as Program;
    if (Array.isArray(program.actions)) return program;
  } catch {} // Both errors get the same message.
  throw badUsage('--program must be a program as JSON, as a failure prints it.');
}

async function many(differ: Differ): Promise<boolean> {
  const { minutes, from = minutes === undefined ? 1 : Date.now() % 1e9 } = given;
  const count = minutes === undefined ? given.seeds : Infinity;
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
    if (performance.now() - told < progressMs) continue;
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
  if (given.help) return (say(helpText(command, process.stdout.columns)), true);
  const { seed, program: own } = given;
  await using differ = new Differ({ memory: given.memory });
  const program = own ?? (seed === undefined ? undefined : differ.programOf(seed));
  // Awaited here, because the nodes end with this block.
  return program ? await one(differ, program) : await many(differ);
}

process.exitCode = (await orRefuse('muster-differ', main)) ? 0 : 1;
