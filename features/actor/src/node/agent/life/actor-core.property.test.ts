import assert from 'node:assert/strict';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ActorEffect } from './actor-core.ts';
import { ActorCore } from './actor-core.ts';
import type { Envelope } from './mailbox.ts';
import { rulesOf } from '../../define/actor-rules.ts';

interface Message extends Envelope {
  readonly id: number;
}

const manner = fc.record({
  mailbox: fc.record({
    size: fc.integer({ min: 1, max: 3 }),
    overflow: fc.constantFrom('reject' as const, 'drop-oldest' as const, 'wait' as const),
  }),
  restart: fc.record({ waiting: fc.constantFrom('keep' as const, 'fail' as const), withinMs: fc.constant(50) }),
  idleMs: fc.constant(100),
});
const step = fc.oneof(
  { arbitrary: fc.record({ do: fc.constant('arrive' as const), concurrent: fc.boolean() }), weight: 6 },
  { arbitrary: fc.record({ do: fc.constant('leave' as const), which: fc.nat() }), weight: 4 },
  { arbitrary: fc.record({ do: fc.constantFrom('up' as const, 'crash' as const) }), weight: 3 },
  { arbitrary: fc.record({ do: fc.constantFrom('over' as const, 'give up' as const) }), weight: 1 },
  {
    arbitrary: fc.record({
      do: fc.constantFrom('end' as const),
      why: fc.constantFrom('moved', 'linked', 'idle', 'reloaded', 'deleted'),
    }),
    weight: 1,
  },
  { arbitrary: fc.record({ do: fc.constant('hold' as const), held: fc.boolean() }), weight: 1 },
  { arbitrary: fc.record({ do: fc.constantFrom('checked', 'prepared'), fails: fc.boolean() }), weight: 2 },
  { arbitrary: fc.record({ do: fc.constant('move' as const) }), weight: 1 },
  { arbitrary: fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(1, 50, 100) }), weight: 2 },
);
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;

/** An actor in an obvious world: what there is of it, and what became of each message. */
class World {
  readonly core: ActorCore<Message>;
  readonly size: number;
  readonly overflow: string;
  now = 0;
  ids = 0;
  /** Whether its supervisor is there, whether it is up, and whether it was told to stop. */
  supervised = false;
  up = false;
  stopping = false;
  forgotten = false;
  held = false;
  checking = false;
  /** Whether the activation that is up has offered to move, and whether it was told to prepare. */
  offered = false;
  preparing = false;
  readonly running: Message[] = [];
  readonly waiting: Message[] = [];
  readonly fates: Map<number, string[]> = new Map();

  constructor(made: typeof manner extends fc.Arbitrary<infer M> ? M : never) {
    this.size = made.mailbox.size;
    this.overflow = made.mailbox.overflow;
    this.core = new ActorCore(rulesOf('a', made));
    this.perform(this.core.begin());
  }

  take(next: Step): void {
    const all = [...this.running, ...this.waiting];
    switch (next.do) {
      case 'arrive': {
        if (this.forgotten) return;
        const message = { id: (this.ids += 1), concurrent: next.concurrent };
        this.waiting.push(message);
        return this.perform(this.core.arrive(message));
      }
      case 'leave': {
        const message = all[next.which % Math.max(1, all.length)];
        return message && this.leave(message);
      }
      case 'up':
        if (!this.supervised || this.up || this.stopping) return;
        this.up = true;
        return this.perform(this.core.up(this.now, this.ids % 2 === 0));
      case 'checked':
        if (!this.checking) return;
        this.checking = false;
        return this.perform(this.core.checked(next.fails ? 'it fails' : undefined, this.now));
      case 'move':
        // The offer of an activation may take effect after its crash.
        this.offered ||= this.up;
        return this.perform(this.supervised ? this.core.move(this.now) : []);
      case 'prepared':
        if (!this.preparing) return;
        this.preparing = false;
        return this.perform(this.core.prepared(!next.fails, this.now));
      case 'crash':
        if (!this.up || this.stopping) return;
        this.up = this.checking = this.offered = this.preparing = false;
        this.perform(this.core.crashed('it crashed'));
        // As an executor tells it: each message that ran there has ended.
        for (const message of [...this.running]) this.leave(message);
        return;
      case 'over':
      case 'give up':
        return this.over(next.do === 'give up');
      case 'end':
        // Only an idle actor is asked to make room.
        if (next.why === 'idle' && !this.core.isIdle) return;
        return this.perform(this.core.end(next.why, this.now));
      case 'hold':
        this.held = next.held;
        return this.perform(this.core.hold(next.held, this.now));
      case 'pass':
        this.now += next.ms;
        if (this.core.nextAt <= this.now) this.perform(this.core.tick(this.now));
    }
  }

  over(failed: boolean): void {
    // It gives up between two lives, and else only as it was told.
    if (!this.supervised || (failed ? this.up || this.stopping : !this.stopping)) return;
    this.supervised = false;
    this.up = false;
    this.stopping = this.checking = this.offered = this.preparing = false;
    this.perform(this.core.over(failed ? 'it gave up' : undefined, this.now));
  }

  leave(message: Message): void {
    for (const list of [this.running, this.waiting]) if (list.includes(message)) list.splice(list.indexOf(message), 1);
    this.perform(this.core.left(message, this.now));
  }

  perform(effects: readonly ActorEffect<Message>[]): void {
    for (const effect of effects) this.do(effect);
    assert.ok(this.running.filter(({ concurrent }) => !concurrent).length <= 1);
    assert.ok(this.running.filter(({ concurrent }) => concurrent).length <= this.size);
    if (this.overflow !== 'wait') assert.ok(this.waiting.length <= this.size);
    assert.deepEqual([this.core.running, this.core.waiting], [this.running.length, this.waiting.length]);
    // Nothing waits that could run.
    if (this.core.phase === 'ready' && !this.checking && !this.preparing) assert.deepEqual(this.waiting, []);
  }

  do(effect: ActorEffect<Message>): void {
    if (effect.do === 'start') {
      assert.equal(this.supervised, false);
      this.supervised = true;
    } else if (effect.do === 'stop') {
      assert.deepEqual([this.supervised, this.running, effect.why === 'idle' && this.held], [true, [], false]);
      this.stopping = true;
    } else if (effect.do === 'forget') {
      assert.deepEqual([this.supervised, this.running, this.waiting], [false, [], []]);
      this.forgotten = true;
    } else if (effect.do === 'check') {
      assert.deepEqual([this.up, this.checking, this.running], [true, false, []]);
      this.checking = true;
    } else if (effect.do === 'prepare') {
      assert.deepEqual([this.offered, this.preparing, this.running], [true, false, []]);
      this.preparing = true;
    } else this.settle(effect);
  }

  settle(effect: Extract<ActorEffect<Message>, { message: Message }>): void {
    const { message } = effect;
    const fates = this.fates.get(message.id) ?? [];
    this.fates.set(message.id, [...fates, effect.do]);
    // Once, and of something that was waiting: what has run is not run again, nor refused.
    assert.deepEqual([fates, this.waiting.includes(message)], [[], true]);
    if (effect.do === 'run') {
      assert.deepEqual([this.up, this.stopping, this.checking, this.preparing], [true, false, false, false]);
      const first = this.waiting.find(({ concurrent }) => concurrent === message.concurrent);
      assert.equal(first, message);
      this.running.push(message);
    }
    this.waiting.splice(this.waiting.indexOf(message), 1);
  }
}

it('whatever happens to an actor, each message runs once in its order or is refused once, and nothing runs in one that is not up', () => {
  fc.assert(
    fc.property(manner, fc.array(step, { maxLength: 60, size: 'max' }), (made, steps) => {
      const world = new World(made);
      for (const next of steps) world.take(next);
      // In the end, with everything coming up and ending well, nobody waits and nothing is left.
      world.take({ do: 'hold', held: false });
      for (let turn = 0; turn < 200 && !world.forgotten; turn += 1) {
        world.take({ do: 'up' });
        for (const message of [...world.running]) world.leave(message);
        world.take({ do: 'checked', fails: false });
        world.take({ do: 'prepared', fails: false });
        world.take({ do: 'over' });
        world.take({ do: 'pass', ms: 100 });
      }
      expect([world.forgotten, world.waiting, world.running]).toEqual([true, [], []]);
    }),
    { numRuns: 2_000 },
  );
});
