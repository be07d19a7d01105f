import assert from 'node:assert/strict';
import { ClusterError } from '@muster/rexi';
import { rounds, seededEntropy } from '@muster/rexi/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { CoverEffect, CoverOptions } from './cover.ts';
import { Cover } from './cover.ts';
import type { Range } from './filling.ts';
import * as filling from './filling.ts';

const { contains, overlap } = filling;
const gone = new ClusterError('down', 'gone');
const late = new ClusterError('deadline', 'late');
const end = 15;

/** A ring of 16 hashes, with its effects as text. */
function coverOf(shards: readonly Range[], options: Partial<CoverOptions> = {}) {
  const cover = new Cover({
    whole: [0, end],
    shards,
    race: true,
    ranged: false,
    exclusive: false,
    partial: false,
    ...options,
  });
  const told = (effects: readonly CoverEffect[]): string[] =>
    effects.map((effect) => {
      if (effect.do === 'ask') return `ask ${effect.askedRange} for ${effect.range.join('-')}`;
      return effect.do === 'miss' ? `miss ${effect.range.join('-')}` : `${effect.do} ${effect.askedRange}`;
    });
  const begun = new Set<number>();
  return {
    begun,
    begin: () => told(cover.begin()),
    ready: (id: number) => told(cover.ready(id)),
    unready: (id: number) => cover.unready(id),
    failed: (id: number, isFinal = false) => told(cover.failed(id, { error: gone, isFinal, begun })),
  };
}

describe('Overlapping ranges', () => {
  it('start when the ready ones cover the ring, and the others are dropped', () => {
    const cover = coverOf([
      [0, 5],
      [10, end],
      [2, end],
      [0, 1],
    ]);
    expect(cover.begin()).toHaveLength(4);
    expect([0, 1, 2].map((id) => cover.ready(id))).toEqual([[], [], []]);
    expect(cover.ready(3)).toEqual(['drop 0', 'drop 1', 'start 3', 'start 2']);
  });

  it('start with the first ready one of two equal ranges', () => {
    const cover = coverOf([
      [0, 1],
      [0, 1],
      [2, end],
    ]);
    cover.begin();
    expect([1, 2].map((id) => cover.ready(id))).toEqual([[], ['drop 0', 'start 1', 'start 2']]);
  });

  it('do not wait for one half of a ring if a full range is ready', () => {
    const cover = coverOf([
      [0, 7],
      [0, end],
      [0, end],
    ]);
    cover.begin();
    expect(cover.ready(2)).toEqual(['drop 0', 'drop 1', 'start 2']);
  });

  it('are asked as sparingly as possible without a race', () => {
    const cover = coverOf(
      [
        [0, 7],
        [8, end],
        [0, end],
      ],
      { race: false },
    );
    expect(cover.begin()).toEqual(['ask 0 for 0-15']);
    expect(cover.failed(0)).toEqual(['ask 1 for 0-7', 'ask 2 for 8-15']);
    expect([1, 2].map((id) => cover.ready(id))).toEqual([[], ['start 1', 'start 2']]);
  });

  it('do not count an attempt that failed while it waited', () => {
    const cover = coverOf([
      [0, 7],
      [8, end],
    ]);
    cover.begin();
    cover.ready(0);
    cover.unready(0);
    expect(cover.ready(1)).toEqual([]);
    expect(cover.ready(0)).toEqual(['start 0', 'start 1']);
  });
});

describe('A range without replicas', () => {
  const split: Range[] = [
    [0, 7],
    [0, 3],
    [4, 7],
    [8, end],
  ];

  it('is covered by smaller ranges', () => {
    const cover = coverOf(split, { race: false });
    cover.begin();
    [0, 1].forEach((id) => cover.ready(id));
    cover.begun.add(0).add(1);
    expect(cover.failed(0)).toEqual(['ask 2 for 0-3', 'ask 3 for 4-7']);
    expect([2, 3].map((id) => cover.ready(id))).toEqual([[], ['start 2', 'start 3']]);
  });

  it('is covered by a larger range if its neighbours have delivered no rows', () => {
    const parent = [split[1], split[2], split[3], split[0]] as Range[];
    for (const begun of [false, true]) {
      const cover = coverOf(parent);
      cover.begin();
      [0, 1, 2].forEach((id) => cover.ready(id));
      if (begun) cover.begun.add(0);
      expect(cover.failed(1)).toEqual(begun ? ['miss 4-7'] : ['drop 0', 'ask 4 for 0-7']);
    }
  });

  it('is covered by a piece of a larger range if the job supports it', () => {
    const cover = coverOf([split[1], split[2], split[3], split[0]] as Range[], { ranged: true });
    cover.begin();
    [0, 1, 2].forEach((id) => cover.ready(id));
    cover.begun.add(0);
    expect(cover.failed(1)).toEqual(['ask 4 for 4-7']);
    expect(cover.ready(4)).toEqual(['start 4']);
  });

  it('is reported at once, with its name, while other shards are still silent', () => {
    const cover = coverOf(split);
    cover.begin();
    expect(cover.failed(0)).toEqual([]);
    expect(cover.failed(2)).toEqual(['miss 4-7']);
  });

  it("is asked elsewhere only after the failed shard's other job has ended, if `exclusive`", () => {
    const shards: Range[] = [
      [0, 3],
      [5, 10],
      [12, end],
      [2, 13],
      [3, 4],
      [10, 13],
    ];
    const cover = coverOf(shards, { race: false, ranged: true, exclusive: true });
    expect(cover.begin().slice(-2)).toEqual(['ask 3 for 4-4', 'ask 4 for 11-11']);
    expect(cover.failed(3)).toEqual(['ask 5 for 4-4']);
    expect(cover.failed(4)).toEqual(['ask 6 for 11-11']);
  });

  it('is skipped with `partial`', () => {
    const cover = coverOf(split, { partial: true });
    cover.begin();
    cover.failed(0);
    expect(cover.failed(2)).toEqual(['miss 4-7']);
    expect([1, 3].map((id) => cover.ready(id))).toEqual([['start 1'], ['start 3']]);
  });

  it('costs no search if no other shard has its hashes, so that a timeout ends many shards quickly', () => {
    const shards = Array.from({ length: 100 }, (_, n): Range => [n, n]);
    const cover = new Cover({ whole: [0, 99], shards, race: false, ranged: true, exclusive: false, partial: true });
    cover.begin();
    for (const id of [0, 99]) cover.ready(id);
    const search = vi.spyOn(filling, 'fill');
    onTestFinished(() => search.mockRestore());
    const ending = { error: late, isFinal: true, begun: new Set<number>() };
    const effects = shards.slice(1, -1).flatMap(([id]) => cover.failed(id, ending));
    expect(effects.filter((effect) => effect.do === 'miss')).toHaveLength(98);
    expect(effects.flatMap((effect) => (effect.do === 'start' ? [effect.askedRange] : []))).toEqual([0, 99]);
    // One for each asked range that starts.
    expect(search).toHaveBeenCalledTimes(2);
  });

  it('is not asked again if every replica would return the same error', () => {
    const cover = coverOf(split, { race: false });
    cover.begin();
    expect(cover.failed(0, true)).toEqual(['miss 0-7']);
  });
});

/** A simple model of an asked shard. */
interface Asked {
  readonly shard: number;
  readonly range: Range;
  readonly behind: number | undefined;
  state: 'asked' | 'ready' | 'started';
  begun: boolean;
}

const size = 8;
const whole: Range = [0, size - 1];
const modes = [
  { race: true, ranged: false, exclusive: false },
  { race: false, ranged: false, exclusive: false },
  { race: true, ranged: true, exclusive: false },
  { race: false, ranged: false, exclusive: true },
];

/** Checks hash by hash whether pieces can cover everything that is not fixed, without crossing a region. */
function canTile(pieces: readonly Range[], regions: readonly number[], fixed: readonly Range[]): boolean {
  const fits = ([first, last]: Range): boolean =>
    regions.slice(first, last + 1).every((region) => region === regions[first]) &&
    !fixed.some((other) => overlap(other, [first, last]));
  const usable = [...fixed, ...pieces.filter(fits)];
  const can = [...regions.map(() => false), true];
  for (let at = size - 1; at >= 0; at -= 1)
    can[at] = usable.some(([first, last]) => first === at && can[last + 1] === true);
  return can[0] === true;
}

/** A random ring whose shards answer, fail and deliver rows at random. It is checked after each step. */
class Trial {
  readonly #random: () => number;
  readonly #mode: (typeof modes)[number];
  readonly #shards: readonly Range[];
  readonly #lost: Set<number> = new Set();
  readonly #asked: Map<number, Asked> = new Map();
  readonly #cover: Cover;
  /** Hashes that resume after delivered rows can only be covered on their own. */
  readonly #regions: number[] = Array.from({ length: size }, () => -1);
  missed = false;

  constructor(random: () => number, mode: (typeof modes)[number]) {
    this.#random = random;
    this.#mode = mode;
    this.#shards = Array.from({ length: 1 + this.#below(8) }, () => this.#range());
    this.#cover = new Cover({ whole, shards: this.#shards, partial: false, ...mode });
  }

  run(): void {
    this.#take(this.#cover.begin());
    this.#expectMissed(this.#live());
    for (let step = 0; step < 24 && !this.missed; step += 1) this.#step();
  }

  get #isComplete(): boolean {
    return [...this.#asked.values()].filter(({ state }) => state === 'started').reduce(places, 0) === size;
  }

  #step(): void {
    const all = [...this.#asked];
    const [id, one] = all[this.#below(all.length)] as (typeof all)[number];
    if (this.#below(5) === 0) return this.#fail(id, one);
    if (one.state === 'started') return void (one.begun = true);
    if (one.state === 'ready') return;
    one.state = 'ready';
    this.#take(this.#cover.ready(id));
    const ready = [...this.#asked.values()].filter(({ state }) => state !== 'asked').map(({ range }) => range);
    // A cover is used as soon as there is one.
    assert.equal(this.#isComplete, canTile(ready, this.#regions, []));
  }

  #fail(id: number, one: Asked): void {
    const begun = new Set([...this.#asked].flatMap(([other, { begun: is }]) => (is ? [other] : [])));
    const before = this.#live();
    this.#asked.delete(id);
    this.#lost.add(one.shard);
    if (one.begun) this.#regions.fill(id, one.range[0], one.range[1] + 1);
    this.#take(this.#cover.failed(id, { error: gone, isFinal: false, begun }));
    // A shard without replicas can only contribute what has started.
    const isLost = (other: Asked): boolean => other.state !== 'started' && this.#lost.has(other.shard);
    const after = new Set(this.#live());
    this.#expectMissed(before.filter((other) => other !== one && (after.has(other) || !isLost(other))));
  }

  /** An error is reported exactly when nothing can help any more, and then at once. */
  #expectMissed(live: readonly Asked[]): void {
    const { ranged, exclusive } = this.#mode;
    const fixed = live.filter(({ begun }) => begun || exclusive).map(({ range }) => range);
    const whole = this.#shards.filter((_, shard) => !this.#lost.has(shard));
    const parts = whole.flatMap(([first, last]) =>
      Array.from({ length: last - first + 1 }, (_, i): Range => [first + i, first + i]),
    );
    const asked = live.map(({ range }) => range);
    assert.equal(this.missed, !canTile([...asked, ...(ranged ? parts : whole)], this.#regions, fixed));
  }

  #take(effects: readonly CoverEffect[]): void {
    const asks = effects.filter((effect) => effect.do === 'ask').length;
    for (const effect of effects) {
      if (effect.do === 'miss') this.missed = true;
      else if (effect.do === 'ask') this.#ask(effect);
      else if (effect.do === 'start') this.#start(this.#asked.get(effect.askedRange) as Asked);
      else this.#drop(effect.askedRange, asks > 0);
    }
    const live = this.#live();
    const counted = this.#mode.exclusive ? live : live.filter(({ state }) => state === 'started');
    const at = counted.flatMap(({ range: [first, last] }) =>
      Array.from({ length: last - first + 1 }, (_, i) => first + i),
    );
    assert.equal(new Set(at).size, at.length);
  }

  #ask({ askedRange, shard, range, behind }: Extract<CoverEffect, { do: 'ask' }>): void {
    assert.ok(!this.#lost.has(shard));
    assert.ok(contains(this.#shards[shard] as Range, range));
    this.#asked.set(askedRange, { shard, range, behind, state: 'asked', begun: false });
  }

  /** An asked range that resumes after delivered rows can no longer be dropped. */
  #start(one: Asked): void {
    one.state = 'started';
    one.begun ||= one.behind !== undefined;
  }

  /** Nothing useful is dropped: only ranges that were asked for in addition, or that block a larger one. */
  #drop(askedRange: number, asks: boolean): void {
    const one = this.#asked.get(askedRange) as Asked;
    assert.ok(!one.begun);
    assert.ok(this.#mode.race || asks);
    this.#asked.delete(askedRange);
  }

  #live(): Asked[] {
    return [...this.#asked.values()];
  }

  #below(n: number): number {
    return Math.floor(this.#random() * n);
  }

  #range(): Range {
    // Many ranges share their ends, as after splits.
    const [a, b] = [this.#below(5), this.#below(5)].map((n) => Math.min(n * 2, size));
    const [first, last] = [Math.min(a as number, b as number), Math.max(a as number, b as number)];
    return first === last ? whole : [first, last - 1];
  }
}

function places(sum: number, { range: [first, last] }: Asked): number {
  return sum + last - first + 1;
}

function seededRandom(seed: string): () => number {
  const bytes = Buffer.from(seededEntropy(seed).bytes(2 ** 20));
  let at = 0;
  return () => bytes.readUInt32BE((at = (at + 4) % bytes.length)) / 2 ** 32;
}

describe('Random rings whose replicas fail at random steps', () => {
  it.each(modes)('are covered exactly if that is possible, and no hash twice: %j', (mode) => {
    const random = seededRandom(`rings ${JSON.stringify(mode)}`);
    let missed = 0;
    for (let i = 0; i < rounds(1_000); i += 1) {
      const trial = new Trial(random, mode);
      trial.run();
      if (trial.missed) missed += 1;
    }
    expect(missed).toBeGreaterThan(rounds(100));
    expect(missed).toBeLessThan(rounds(980));
  });
});

describe('A failed shard whose hashes no other shard has', () => {
  /** Shards side by side, and some that overlap them. */
  function ringOf(below: (n: number) => number): Range[] {
    const cuts = (): Range[] => filling.cutAt(whole, [below(size), below(size), below(size), below(size)]);
    return [...cuts(), ...cuts().filter(() => below(4) === 0)];
  }

  /** Tells two covers the same random events. One of them always searches, because a lost shard overlaps all others. */
  function expectSame(below: (n: number) => number, options: Omit<CoverOptions, 'whole' | 'shards'>): void {
    const shards = ringOf(below);
    const quick = new Cover({ whole, shards, ...options });
    const searching = new Cover({ whole, shards: [...shards, whole], ...options });
    searching.exclude(shards.length, gone);
    const [live, started, begun] = [new Set<number>(), new Set<number>(), new Set<number>()];
    const textOf = (effects: CoverEffect[]): string[] =>
      effects.map((effect) => JSON.stringify({ ...effect, error: undefined })).toSorted();
    const tell = (event: (cover: Cover) => CoverEffect[]): void => {
      const effects = event(quick);
      assert.deepEqual(textOf(effects), textOf(event(searching)));
      for (const effect of effects) {
        if (effect.do === 'ask') live.add(effect.askedRange);
        else if (effect.do === 'drop') live.delete(effect.askedRange);
        else if (effect.do === 'start') started.add(effect.askedRange);
        else if (!options.partial) return live.clear();
      }
    };
    tell((cover) => cover.begin());
    const timeout = below(24);
    for (let step = 0; step < 24 && live.size > 0; step += 1) {
      const id = [...live][below(live.size)] as number;
      const isLate = step >= timeout;
      if (isLate || below(3) === 0) {
        const ending = { error: isLate ? late : gone, isFinal: isLate || below(5) === 0, begun };
        live.delete(id);
        tell((cover) => cover.failed(id, ending));
      } else if (started.has(id)) begun.add(id);
      else tell((cover) => cover.ready(id));
    }
  }

  it.each(modes)('has the same effects as after a search among all shards: %j', (mode) => {
    const random = seededRandom(`alone ${JSON.stringify(mode)}`);
    const below = (n: number): number => Math.floor(random() * n);
    for (let i = 0; i < rounds(200); i += 1) expectSame(below, { ...mode, partial: i % 4 > 0 });
  });
});
