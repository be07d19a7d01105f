#!/usr/bin/env -S node --conditions=@muster/failpoints
/* oxlint-disable no-restricted-globals -- the command's own process: arguments, exit status, real time for its table */
// The command `muster-sim`: runs the deterministic simulation for a range of seeds, and reports violations.
import { badUsage, choice, group, helpText, option, readFlags, toggle } from '@muster/base/cli';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import type { FaultKind } from '../faults/fault.ts';
import { faultKinds } from '../faults/fault.ts';
import { plantedBug, plantedBugs } from '../planted/planted.ts';
import { shownBy } from '../planted/shown-by.ts';
import type { SeedRequest, SeedReport } from '../seeds/run-seed.ts';
import { replay } from '../seeds/run-seed.ts';
import { runSeeds, SeedThreads } from '../seeds/run-seeds.ts';
import { shrink } from '../seeds/shrink.ts';
import { Tally } from '../seeds/tally.ts';
import { tryVariant } from '../variants/try-variant.ts';
import { untold, variants } from '../variants/variants.ts';
import type { Mode } from '../simulate.ts';
import { orRefuse, say, wholeNumber } from './command.ts';

const command = {
  about: 'muster-sim: simulates clusters with random faults.',
  forms: {
    'muster-sim [options]': '',
    'muster-sim --planted [BUG,BUG] [options]': '',
  },
  flags: {
    seeds: option('N', 'how many seeds (default 200; with --planted 2000)', wholeNumber),
    from: option('N', 'the first seed (default 1; with --planted, one that has caught the bug before)', wholeNumber),
    mode: option('MODE', 'safety or liveness (default: one in six in liveness mode)', choice(['safety', 'liveness'])),
    duration: option('MS', 'simulated milliseconds of each seed', wholeNumber, 60_000),
    faults: option('A,B', 'only these kinds of faults', kindsOf),
    threads: option('N', 'how many run at a time (default: one for each processor)', wholeNumber),
    ...group('One seed', {
      seed: option('N', 'repeats this seed', wholeNumber),
      keep: option('3,7|none', 'keeps only these of its faults'),
      history: option('FILE', 'writes its history'),
    }),
    ...group('Tests of the checker', {
      bug: option('BUG', 'plants this bug'),
      planted: toggle('plants known bugs, and runs seeds until each is caught'),
      variants: toggle('leaves out one rule of the protocol at a time, and says which claims still hold'),
    }),
  },
  notes: [`faults: ${faultKinds.join(' ')}`, `bugs: ${plantedBugs.map(({ name }) => name).join(' ')}`],
};

const given = await orRefuse('muster-sim', () =>
  readFlags(process.argv.slice(2), command.flags, { takesPositionals: true }),
);

function kindsOf(text: string, name: string): readonly FaultKind[] {
  const kinds = text.split(',').filter(Boolean);
  return kinds.map((kind) => choice(faultKinds)(kind, name));
}

const { mode, faults: kinds, duration, threads = availableParallelism(), from = 1 } = given;

function orderOf(seed: number, of: Mode, rest: Partial<SeedRequest> = {}): SeedRequest {
  return {
    seed,
    mode: of,
    duration,
    ...(kinds && { kinds }),
    ...(given.bug !== undefined && { planted: given.bug }),
    ...rest,
  };
}

/** Every hundredth seed is run twice. */
function* ordersOf(count: number): Generator<SeedRequest> {
  const twice = (i: number): Partial<SeedRequest> => ({ twice: i % 100 === 0 });
  for (let i = 0; i < count; i += 1) yield orderOf(from + i, mode ?? 'safety', twice(i));
  if (mode !== undefined) return;
  for (let i = 0; i < count / 5; i += 1) yield orderOf(from + i, 'liveness', twice(i));
}

function replayCommand({ seed, mode: of, planted }: SeedRequest, keep?: readonly number[]): string {
  const words = [
    'npm run sim --',
    `--seed ${seed}`,
    `--mode ${of}`,
    duration === 60_000 ? '' : `--duration ${duration}`,
  ];
  if (kinds !== undefined) words.push(`--faults ${kinds.join(',')}`);
  if (planted !== undefined) words.push(`--bug ${planted}`);
  if (keep !== undefined) words.push(`--keep ${keep.length === 0 ? 'none' : keep.join(',')}`);
  return words.filter(Boolean).join(' ');
}

async function many(count: number): Promise<boolean> {
  const tally = new Tally();
  const began = performance.now();
  let told = began;
  for await (const report of runSeeds(ordersOf(count), threads)) {
    tally.add(report);
    const now = performance.now();
    if (now - told < 2_000) continue;
    told = now;
    say(`${tally.seeds} seeds, ${(tally.simulated / 3_600_000).toFixed(2)} h simulated, ${tally.failed} failed`);
  }
  say(tally.table(performance.now() - began));
  for (const { rule, report, seeds } of tally.failures.values()) {
    const first = report.violations.find((violation) => violation.rule === rule);
    const order = orderOf(report.seed, report.mode);
    say(
      `\n${rule}: ${seeds} seeds; first ${report.seed} (${report.mode}), at ${first?.at.toFixed(1)} ms: ${first?.what}`,
    );
    say(`    ${replayCommand(order)}`);
    if (rule === 'sameSeedSameHistory') continue;
    const { kept, faults } = await shrink(order, rule);
    say(`    ${replayCommand(order, kept)}`);
    for (const fault of faults) say(`      ${JSON.stringify(fault)}`);
  }
  return tally.failed === 0;
}

async function one(seed: number): Promise<boolean> {
  const order = orderOf(seed, mode ?? 'safety');
  const own = await replay(order);
  const keep = given.keep === 'none' ? [] : given.keep?.split(',').map(Number);
  const kept = keep && own.faults.filter((_, i) => keep.includes(i));
  const result = kept === undefined ? own : await replay(order, kept);
  for (const fault of result.faults) say(JSON.stringify(fault));
  for (const { rule, at, what } of result.violations) say(`${rule} at ${at.toFixed(1)} ms: ${what}`);
  say(
    `seed ${seed}: ${result.history.events.length} lines of history, hash ${result.history.hash()}, ${result.violations.length} violations`,
  );
  if (given.history !== undefined) writeFileSync(given.history, result.history.toJsonl());
  return result.violations.length === 0;
}

/** The planted bugs that were named, after --planted or with --bug. */
const asked = [...given.words, given.bug ?? ''].flatMap((names) => names.split(',')).filter(Boolean);

/** Alternates between safety and liveness until the planted bug is caught. */
async function* hunt(all: SeedThreads, name: string, count: number): AsyncGenerator<SeedReport> {
  const order = (seed: number): SeedRequest => orderOf(seed, seed % 5 === 0 ? 'liveness' : 'safety', { planted: name });
  const known = given.from === undefined ? shownBy[name] : undefined;
  // Run the known seed alone, or the threads would begin other seeds before its result arrives.
  if (known !== undefined) yield* all.run([order(known)]);
  yield* all.run(Array.from({ length: count }, (_, i) => order(from + i)));
}

async function planted(count: number): Promise<boolean> {
  const bugs = asked.length === 0 ? plantedBugs : asked.map(plantedBug);
  let caught = 0;
  await using all = new SeedThreads(threads);
  for (const { name, breaks } of bugs) {
    let seeds = 0;
    let how: string | undefined;
    for await (const { seed, mode: of, violations } of hunt(all, name, count)) {
      seeds += 1;
      if (violations.length === 0) continue;
      const rules = [...new Set(violations.map(({ rule }) => rule))].join(', ');
      how = `caught after ${seeds} seeds in ${of} mode (seed ${seed}) by ${rules}`;
      break;
    }
    if (how !== undefined) caught += 1;
    say(`${name.padEnd(32)} ${how ?? `NOT CAUGHT in ${seeds} seeds`}\n${' '.repeat(33)}${breaks}`);
  }
  say(`${caught} of ${bugs.length} planted bugs caught`);
  return caught === bugs.length;
}

/** Runs each variant of the protocol, and marks those whose outcome is not the expected one. */
async function tryVariants(count: number): Promise<boolean> {
  let expected = true;
  for (const variant of variants) {
    const { outcome, seeds } = await tryVariant(variant, from, count);
    const isExpected = outcome === variant.outcome;
    expected &&= isExpected;
    const mark = isExpected ? 'ok' : 'UNEXPECTED';
    say(
      `${outcome}  ${variant.claim.padEnd(12)} ${String(seeds).padStart(5)} seeds  ${mark.padEnd(10)}  ${variant.name}`,
    );
    if (variant.because !== undefined) say(`       differs from the model: ${variant.because}`);
  }
  for (const { name, because } of untold) say(`not run  ${name}: ${because}`);
  return expected;
}

async function main(): Promise<boolean> {
  if (given.help) return (say(helpText(command, process.stdout.columns)), true);
  const unknown = asked.find((name) => !plantedBugs.some((bug) => bug.name === name));
  if (unknown !== undefined) throw badUsage(`Unknown bug "${unknown}".`);
  if (given.words.length > 0 && !given.planted) throw badUsage(`Unexpected argument "${given.words[0]}".`);
  if (given.variants) return tryVariants(given.seeds ?? 200);
  if (given.planted) return planted(given.seeds ?? 2_000);
  if (given.seed !== undefined) return one(given.seed);
  return many(given.seeds ?? 200);
}

process.exitCode = (await orRefuse('muster-sim', main)) ? 0 : 1;
