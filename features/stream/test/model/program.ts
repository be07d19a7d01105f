import { createHash } from 'node:crypto';
import type { Settings } from './model.ts';

/** Choices that depend only on a text. */
export class Dice {
  readonly #seed: string;
  #thrown = 0;

  constructor(seed: string) {
    this.#seed = seed;
  }

  below(count: number): number {
    return createHash('sha256').update(`${this.#seed}:${this.#thrown++}`).digest().readUInt32BE() % count;
  }

  pick<const T>(...choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }
}

export interface Reading {
  /** Undefined: it has none. */
  readonly group: string | undefined;
  /** For a new group. */
  readonly from: 'new' | 'oldest' | 'time' | 'position';
  readonly by: 'receive' | 'loop' | 'values' | 'dispatch' | 'dispatch with keys';
  readonly window: number | undefined;
  /** After this many events it keeps the next one until it is stopped. */
  readonly stallsAfter: number;
}

export type Stop = 'close' | 'signal' | 'dispose' | 'remove group' | 'die';
export type Outage = 'SIGKILL' | 'SIGTERM' | 'freeze';

/** `which` chooses among those that are there when the step is taken. */
export type Step =
  | { readonly do: 'send'; readonly place: number; readonly sizes: readonly number[]; readonly also: Also }
  | { readonly do: 'replace producer'; readonly place: number; readonly how: 'leave' | 'die' }
  | { readonly do: 'end second producer' }
  | ({ readonly do: 'consume' } & Reading)
  | { readonly do: 'stop consumer'; readonly which: number; readonly how: Stop }
  | { readonly do: 'ask behind' | 'ask groups'; readonly which: number }
  | { readonly do: 'stop broker'; readonly which: number; readonly how: Outage }
  | { readonly do: 'stop store' }
  | { readonly do: 'bring back' }
  | { readonly do: 'wait'; readonly ms: number };

type Also = 'nothing' | 'flush' | 'abort' | 'abort before' | 'filter out';

export interface Program extends Settings {
  readonly seed: number;
  readonly batch: { readonly count?: number; readonly ms?: number; readonly bytes?: number };
  /** The places whose producers make one event of several values. */
  readonly aggregating: readonly number[];
  /** The places whose producers name their store in `stores`. */
  readonly choosing: readonly number[];
  /** Groups name another event system in `deadLetters`. */
  readonly buriesElsewhere: boolean;
  /** Attempts and backoff are the defaults. User code then fails only while a service that it needs is away. */
  readonly hasDefaults: boolean;
  readonly steps: readonly Step[];
}

/** Bytes. From 16,384 on, with their encoding, values go to the store. */
const sizes = [16, 16, 200, 5_000, 16_375, 16_384, 17_000, 17_000, 17_000, 40_000, 300_000];

/** The program of a seed. Most have only some kinds of faults, since each kind makes the model allow more. */
export function programOf(seed: number): Program {
  const dice = new Dice(`${seed}`);
  const groups = dice.pick(['a'], ['a', 'b']);
  const [deaths, brokers, stores] = [dice.below(3) === 0, dice.below(3) === 0, dice.below(3) === 0];
  const send = (): Step => ({
    do: 'send',
    place: dice.below(2),
    sizes: Array.from({ length: dice.pick(1, 2, 5, 12) }, () => dice.pick(...sizes)),
    also: dice.pick('nothing', 'nothing', 'nothing', 'nothing', 'flush', 'abort', 'abort before', 'filter out'),
  });
  const consume = (): Step => ({
    do: 'consume',
    group: dice.pick(...groups, ...groups, 'late', 'picky', undefined),
    from: dice.pick('new', 'oldest', 'time', 'position'),
    by: dice.pick('receive', 'receive', 'loop', 'loop', 'values', 'dispatch', 'dispatch with keys'),
    window: dice.pick(undefined, undefined, 1, 4, 64),
    stallsAfter: dice.pick(0, 2, 6, 1_000, 1_000),
  });
  const stop = (): Step => ({
    do: 'stop consumer',
    which: dice.below(60),
    how: deaths && dice.below(2) === 0 ? 'die' : dice.pick('close', 'signal', 'dispose', 'remove group'),
  });
  const wait = (): Step => ({ do: 'wait', ms: dice.pick(1, 5, 30, 150) });
  const replace = (): Step => ({
    do: 'replace producer',
    place: dice.below(2),
    how: deaths ? dice.pick('leave', 'die') : 'leave',
  });
  const ask = (): Step => {
    const which = dice.below(60);
    return { do: which < 20 ? 'ask groups' : 'ask behind', which };
  };
  const usual = (): Step => dice.pick(send, send, send, consume, consume, stop, stop, wait, wait, replace, ask)();
  const during = (fault: Step): Step[] => [
    fault,
    ...Array.from({ length: dice.below(4) }, usual),
    wait(),
    { do: 'bring back' },
  ];
  const steps = Array.from({ length: 30 }, (_, at): Step[] => {
    const chance = dice.below(30);
    if (brokers && chance < 2)
      return during({ do: 'stop broker', which: dice.below(3), how: dice.pick('SIGKILL', 'SIGTERM', 'freeze') });
    if (stores && chance >= 27) return during({ do: 'stop store' });
    return chance === 10 && at > 15 ? [{ do: 'end second producer' }] : [usual()];
  });
  const hasDefaults = seed % 8 === 2;
  return {
    seed,
    hasDefaults,
    groups,
    places: 2,
    attempts: Math.max(dice.pick(1, 2, 3, 5), hasDefaults ? 5 : 0),
    behind: dice.pick(8, 10_000, 10_000),
    keeps: dice.below(5) === 0,
    batch: dice.pick({}, {}, { count: 3 }, { ms: 10 }, { bytes: 20_000, ms: 10 }),
    steps: [send(), ...steps.flat()],
    aggregating: dice.pick([], [], [0], [1], [0, 1]),
    choosing: dice.pick([], [0], [1], [0, 1]),
    buriesElsewhere: dice.below(3) === 0,
  };
}
