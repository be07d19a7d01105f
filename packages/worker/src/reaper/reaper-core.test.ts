import { describe, expect, it } from 'vitest';
import { virtualClock } from '@muster/base/testing';
import type { ProcessTree } from './processes.ts';
import type { ReaperEffect, ReaperEvent, ReaperState } from './reaper-core.ts';
import { interval, newReaper, reap } from './reaper-core.ts';
import type { ToReaper } from './messages.ts';
import { lines } from './messages.ts';

const lease = 1_000;
const prey: ProcessTree = { pid: 42, start: 7, marker: 'MUSTER_EXECUTOR=n/1' };

/** A reaper on a clock that only the test moves. */
class Rig {
  readonly clock = virtualClock(5_000);
  readonly effects: ReaperEffect[] = [];
  state: ReaperState = newReaper(this.clock.now());

  constructor() {
    this.tell({ type: 'hello', lease, scratch: '/data/executors' });
    this.tell({ type: 'watch', prey, dir: '/data/executors/1' });
    this.tick();
  }

  tell(word: ToReaper): void {
    this.handle({ type: 'message', message: word, now: this.clock.now() });
  }

  handle(event: ReaperEvent): void {
    const [state, effects] = reap(this.state, event);
    this.state = state;
    this.effects.push(...effects);
  }

  tick(): void {
    this.handle({ type: 'tick', now: this.clock.now() });
    this.clock.after(interval(lease), () => this.tick());
  }

  beat(ms: number): void {
    this.clock.after(ms, () => {
      this.tell({ type: 'beat' });
      this.beat(ms);
    });
  }

  get reaped(): Extract<ReaperEffect, { do: 'reap' }>[] {
    return this.effects.filter((effect) => effect.do === 'reap');
  }
}

describe('a reaper', () => {
  it('confirms what it watches', () => {
    expect(new Rig().effects).toEqual([{ do: 'answer', message: { type: 'watching', pid: 42 } }]);
  });

  it('understands all messages of an agent of the first release, which never change', () => {
    const rig = new Rig();
    const before = rig.effects.length;
    const told = [
      '{"type":"hello","lease":1000,"scratch":"/data/executors"}',
      '{"type":"watch","prey":{"pid":43,"start":7,"marker":"MUSTER_EXECUTOR=n/1"},"dir":"/data/executors/2"}',
      '{"type":"forget","pid":42}',
      '{"type":"beat"}',
    ];
    lines((line) => rig.tell(JSON.parse(line) as ToReaper))(`${told.join('\n')}\n`);
    rig.handle({ type: 'closed' });
    expect(rig.effects.slice(before).map((effect) => JSON.stringify(effect))).toEqual([
      '{"do":"answer","message":{"type":"watching","pid":43}}',
      '{"do":"answer","message":{"type":"beat"}}',
      expect.stringMatching(/^\{"do":"reap","trees":\[\{"prey":\{"pid":43,/),
    ]);
  });

  it('answers every heartbeat, so that its agent knows that it works', () => {
    const rig = new Rig();
    rig.tell({ type: 'beat' });
    rig.tell({ type: 'beat' });
    const beat = { do: 'answer', message: { type: 'beat' } };
    expect(rig.effects.slice(1)).toEqual([beat, beat]);
  });

  it('does nothing while the agent sends heartbeats', () => {
    const rig = new Rig();
    rig.beat(lease / 5);
    rig.clock.advance(100 * lease);
    expect(rig.reaped).toEqual([]);
  });

  it('kills once, after a silence of exactly one lease', () => {
    const rig = new Rig();
    rig.clock.advance(lease);
    expect(rig.reaped).toEqual([]);
    rig.clock.advance(2 * interval(lease));
    expect(rig.reaped).toMatchObject([{ trees: [{ prey }], dirs: ['/data/executors/1'] }]);
    rig.clock.advance(10 * lease);
    rig.handle({ type: 'closed' });
    expect(rig.reaped).toHaveLength(1);
  });

  it('kills at once when the pipe ends, and removes all directories', () => {
    const rig = new Rig();
    rig.handle({ type: 'closed' });
    expect(rig.reaped).toMatchObject([{ trees: [{ prey }], dirs: ['/data/executors'] }]);
  });

  it('does not kill a process that it should forget', () => {
    const rig = new Rig();
    rig.tell({ type: 'forget', pid: 42 });
    rig.handle({ type: 'closed' });
    expect(rig.reaped).toMatchObject([{ trees: [] }]);
  });

  it('decides nothing after it was stopped itself, until it has read the pipe', () => {
    const rig = new Rig();
    const woken = rig.clock.now() + 20 * lease;
    rig.handle({ type: 'tick', now: woken });
    expect(rig.reaped).toEqual([]);
    // Waiting messages show that the agent is alive.
    rig.handle({ type: 'message', message: { type: 'beat' }, now: woken + 1 });
    rig.handle({ type: 'tick', now: woken + interval(lease) });
    expect(rig.reaped).toEqual([]);
  });

  it('kills after such a stop if the pipe was empty', () => {
    const rig = new Rig();
    const woken = rig.clock.now() + 20 * lease;
    rig.handle({ type: 'tick', now: woken });
    rig.handle({ type: 'tick', now: woken + interval(lease) });
    expect(rig.reaped).toHaveLength(1);
  });
});

describe('lines', () => {
  it('arrive complete, however the stream is split', () => {
    const taken: string[] = [];
    const take = lines((line) => taken.push(line));
    for (const chunk of ['a', 'b\n', 'c\nd\n\ne', 'f', '\n']) take(chunk);
    expect(taken).toEqual(['ab', 'c', 'd', '', 'ef']);
  });
});

describe('the reaper of an agent inside a service', () => {
  const leased = { prey: { ...prey, pid: 43 }, dir: '/data/executors/2', isLeased: true };

  function patient(): Rig {
    const rig = new Rig();
    rig.tell({ type: 'hello', lease, patience: 6 * lease, scratch: '/data' });
    rig.tell({ type: 'watch', ...leased });
    return rig;
  }
  const deeds = ({ effects }: Rig) =>
    effects.flatMap((effect) =>
      effect.do === 'answer' ? [] : `${effect.do} ${effect.trees.map((tree) => tree.prey.pid).join()}`,
    );

  it('kills leased executors after a lease of silence, and the others when its patience is over', () => {
    const rig = patient();
    rig.clock.advance(lease);
    expect(deeds(rig)).toEqual([]);
    rig.clock.advance(5 * lease);
    expect(deeds(rig)).toEqual(['kill 43']);
    rig.clock.advance(interval(lease));
    expect(deeds(rig)).toEqual(['kill 43', 'reap 42']);
  });

  it('suspends plain actors when the lease of their copy lapses, and only a renewal continues them', () => {
    const rig = patient();
    rig.beat(lease / 5);
    rig.tell({ type: 'watch', prey, dir: '/data/executors/1', isSuspendable: true });
    rig.tell({ type: 'renewed', ms: lease });
    rig.clock.advance(lease - 1);
    expect(deeds(rig)).toEqual([]);
    rig.clock.advance(10 * lease);
    expect(deeds(rig)).toEqual(['suspend 42']);
    rig.tell({ type: 'renewed', ms: lease });
    expect(deeds(rig)).toEqual(['suspend 42', 'continue 42']);
  });

  it('spares an executor whose lease was taken back', () => {
    const rig = patient();
    rig.tell({ type: 'watch', ...leased, isLeased: false });
    rig.clock.advance(6 * lease);
    expect(deeds(rig)).toEqual([]);
  });
});
