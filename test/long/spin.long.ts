import { suiteFolder } from '@muster/rigs/cleanup';
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { lacks } from '@muster/rigs/servers';

/** Runs the models in `test/models` with the model checker Spin: each claim has to hold, and to fail without its rule. */
const dir = suiteFolder('muster-models-');

const skipped = ['spin', 'gcc'].filter((command) => lacks(command)).length > 0;

const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { cwd: dir, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });

const checkers = new Map<string, string>();

/** The program that checks the model with these switches, for each claim. Compiling costs more than it saves when optimised. */
function checkerOf(model: string, switches: readonly string[]): string {
  const name = [model, ...switches].join();
  const known = checkers.get(name);
  if (known !== undefined) return known;
  const checker = `./pan-${checkers.size}`;
  const path = fileURLToPath(new URL(`../models/${model}.pml`, import.meta.url));
  run('spin', '-a', ...switches.map((one) => `-D${one}`), path);
  run('gcc', '-O0', '-w', '-DSAFETY', '-DCOLLAPSE', '-o', checker, 'pan.c');
  checkers.set(name, checker);
  return checker;
}

/** Whether the claim holds in all states that the model can reach with these switches. */
function holds(model: string, claim: string, switches: readonly string[]): boolean {
  const said = run(checkerOf(model, switches), '-N', claim, '-m200000');
  if (!/State-vector/.test(said) || /depth too small|out of memory/.test(said)) throw new Error(said);
  return /errors: 0\b/.test(said);
}

/** A claim, and the switches with which it is tried. */
type Trial = readonly [claim: string, ...switches: string[]];

const titled = (trials: readonly Trial[]): (readonly [string, string])[] =>
  trials.map(([claim, ...switches]) => [claim, switches.join(' ')] as const);

describe.skipIf(skipped)('In the model of a session that moves from link to link', () => {
  const claims = ['once', 'no_gap', 'clean', 'barred', 'all_of', 'goes_on'];
  const without: readonly Trial[] = [
    ['goes_on', 'ANY_ORDER'],
    ['clean', 'NO_DESTROY'],
    ['once', 'NO_DESTROY', 'NO_NUMBERS'],
    ['clean', 'READ_LATER'],
    ['once', 'READ_LATER', 'NO_NUMBERS'],
    ['no_gap', 'FORGET'],
    ['once', 'FROM_ACK'],
    ['barred', 'FENCED_GOES', 'FENCE'],
    ['barred', 'EXPIRED_GOES', 'LEASE'],
    ['goes_on', 'NO_NEW', 'FENCE'],
  ];

  it.each(claims)('%s holds, whatever is reset, fenced or runs out', (claim) => {
    expect(holds('resumption', claim, ['LEASE', 'FENCE'])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('resumption', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of credit', () => {
  const claims = ['arrives', 'rows_first', 'clean', 'needed'];
  const without: readonly Trial[] = [
    ['arrives', 'QUARTERS'],
    ['arrives', 'TOGETHER'],
    ['arrives', 'WITHIN'],
    ['clean', 'BEYOND'],
    ['rows_first', 'AT_ONCE'],
    ['needed', 'QUARTERS', 'TELLS', 'TOO_EARLY'],
  ];

  it.each(claims)('%s holds for rows of every size', (claim) => {
    expect(holds('credit', claim, [])).toBe(true);
  });

  it.each(claims)('%s holds with a released coordinator, whose node tells what cannot arrive', (claim) => {
    expect(holds('credit', claim, ['QUARTERS', 'TELLS'])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('credit', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of durable actors', () => {
  const claims = ['kept', 'once', 'alone'];
  const without: readonly Trial[] = [
    ['kept', 'UNFENCED'],
    ['alone', 'UNFENCED'],
    ['kept', 'EARLY'],
    ['once', 'REPEATS'],
    ['kept', 'TRIMS'],
  ];

  it.each(claims)('%s holds, however many copies there are and whenever they crash', (claim) => {
    expect(holds('durable', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('durable', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of closed links', () => {
  const claims = ['spares', 'quick'];
  const without: readonly Trial[] = [
    ['spares', 'RESETS'],
    ['quick', 'STRICT'],
    ['quick', 'UNASKED'],
  ];

  it.each(claims)('%s holds, whatever a router resets and whenever the container dies', (claim) => {
    expect(holds('closed-links', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('closed-links', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of nodes that dial', () => {
  const claims = ['quick', 'ends_all', 'goes_on'];
  const without: readonly Trial[] = [
    ['quick', 'UNGUARDED'],
    ['ends_all', 'NO_LEASE'],
    ['goes_on', 'LATER'],
    ['goes_on', 'UNPROBED'],
  ];

  it.each(claims)('%s holds, whenever the coordinator dies and whatever is cut', (claim) => {
    expect(holds('dialling', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('dialling', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of sessions that rest', () => {
  const claims = ['ends_all', 'spares', 'goes_on'];
  const without: readonly Trial[] = [
    ['ends_all', 'UNGUARDED'],
    ['ends_all', 'AT_ONCE'],
    ['ends_all', 'SAME_NAME'],
    ['spares', 'BUSY'],
  ];

  it.each(claims)('%s holds, whenever the coordinator dies and whatever its guardian loses', (claim) => {
    expect(holds('resting', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('resting', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of the lease of a queue', () => {
  const claims = ['alone', 'freed'];
  const without: readonly Trial[] = [
    ['alone', 'NO_DYING'],
    ['alone', 'FROM_ANSWER'],
    ['alone', 'UNWRITTEN'],
    ['alone', 'IMPATIENT'],
    ['alone', 'UNSETTLED'],
    ['alone', 'ANY_FENCE'],
    ['freed', 'NO_EXPIRY'],
    ['freed', 'KEEPS'],
  ];

  it.each(claims)('%s holds, whatever is lost or late, and whenever a runner stops or a life begins', (claim) => {
    expect(holds('queue-lease', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('queue-lease', claim, switches.split(' '))).toBe(false);
  });
});

describe.skipIf(skipped)('In the model of jobs that are sent ahead', () => {
  const without: readonly Trial[] = [
    ['once', 'NO_DRAIN'],
    ['once', 'HOLD_UNSENT'],
    ['once', 'NO_POLL'],
    ['once', 'FIT_UNSENT'],
    ['once', 'GOES_ON'],
    ['once', 'LOSES_WORDS'],
    ['alone', 'KILLS_ANYWAY'],
    ['begins', 'DROPS_ALL'],
  ];

  it.each(['once', 'alone', 'begins'])('%s holds, whenever they are recalled and whatever a job does', (claim) => {
    expect(holds('recall', claim, [])).toBe(true);
  });

  it.each(titled(without))('%s fails with %s', (claim, switches) => {
    expect(holds('recall', claim, switches.split(' '))).toBe(false);
  });
});
