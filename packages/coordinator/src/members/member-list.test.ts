import { describe, expect, it } from 'vitest';
import type { Member, MemberEffect, MemberActivity } from './member-list.ts';
import { maxAbsenceMs, doubtMs, MemberList } from './member-list.ts';

const [a, b, c, d] = ['ws://a:1', 'ws://b:1', 'ws://c:1', 'ws://d:1'] as const;

const inWords = (effects: readonly MemberEffect[]): string[] =>
  effects.map((effect) => `${effect.do} ${effect.member.addresses.join(' ')}`);

/** A list whose members are in the states that a test sets. By default, they have a session without jobs. */
class Scene {
  readonly list = new MemberList();
  now = 0;
  readonly ranking: Map<string, MemberActivity> = new Map();

  take(...nodes: readonly (string | readonly string[])[]): string[] {
    const list = nodes.map((node) => (typeof node === 'string' ? [node] : node));
    return inWords(this.list.take(list, this.now));
  }

  /** Checks once per second for this number of ms. Returns the effects with their times. */
  pass(ms: number): string[] {
    const done: string[] = [];
    for (const until = this.now + ms; this.now < until;) {
      this.now += 1_000;
      const activityOf = ({ addresses }: Member): MemberActivity => this.ranking.get(addresses[0] ?? '') ?? 'idle';
      done.push(...inWords(this.list.check(this.now, activityOf)).map((line) => `${this.now} ${line}`));
    }
    return done;
  }

  get members(): string[] {
    return this.list.members.map(({ addresses }) => addresses.join(' '));
  }
}

describe('A list of members', () => {
  it('adds a node with the first list that contains it', () => {
    const scene = new Scene();
    expect(scene.take(a, [b, c])).toEqual([`add ${a}`, `add ${b} ${c}`]);
    expect(scene.take(a, [b, c], d)).toEqual([`add ${d}`]);
  });

  it('treats a list in another order or spelling as the same', () => {
    const scene = new Scene();
    scene.take(a, [b, c]);
    expect(scene.take([c, b], 'WS://A:01/')).toEqual(['readdress WS://A:01/']);
    expect(scene.pass(2 * maxAbsenceMs)).toEqual([]);
  });

  it('keeps a missing node that answers for a minute, then gives it no new jobs, and forgets it when nothing is left there', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    scene.ranking.set(c, 'busy');
    scene.take(a, b);
    expect(scene.pass(maxAbsenceMs - 1_000)).toEqual([]);
    expect(scene.pass(600_000)).toEqual([`60000 retire ${c}`]);
    scene.ranking.set(c, 'idle');
    expect(scene.pass(5_000)).toEqual([`660000 forget ${c}`]);
    expect(scene.members).toEqual([a, b]);
  });

  it('forgets a missing node without a session when both have lasted a minute', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    scene.take(a, b);
    scene.pass(30_000);
    scene.ranking.set(c, 'down');
    expect(scene.pass(120_000)).toEqual([`91000 forget ${c}`]);
  });

  it('forgets a missing node at once if the node has announced its end', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    scene.ranking.set(c, 'left');
    expect(scene.pass(5_000)).toEqual([]);
    scene.take(a, b);
    expect(scene.pass(2_000)).toEqual([`6000 forget ${c}`]);
  });

  it('restarts the minute whenever an unstable node is listed', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    for (let round = 0; round < 10; round += 1) {
      scene.take(a, b);
      expect(scene.pass(50_000)).toEqual([]);
      expect(scene.take(c, a, b)).toEqual([]);
    }
  });

  it('gives a node new jobs again if it is listed after it had stopped getting them', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    scene.ranking.set(c, 'busy');
    scene.take(a, b);
    expect(scene.pass(maxAbsenceMs)).toEqual([`60000 retire ${c}`]);
    expect(scene.take(a, b, c)).toEqual([`restore ${c}`]);
  });

  it.each([
    ['is empty', (scene: Scene) => scene.take()],
    ['cannot be had', (scene: Scene) => inWords(scene.list.failed())],
  ])('removes no member while the list %s', (_, fail) => {
    const scene = new Scene();
    scene.take(a, b, c);
    scene.take(a, b);
    scene.ranking.set(a, 'down').set(c, 'left');
    expect(fail(scene)).toEqual([]);
    expect(scene.pass(3_600_000)).toEqual([]);
  });

  it('accepts only after five minutes that more than half of the nodes are missing', () => {
    const scene = new Scene();
    scene.take(a, b, c);
    for (const name of [a, b, c]) scene.ranking.set(name, 'down');
    for (let ms = 0; ms < doubtMs; ms += 5_000) {
      expect(scene.take(a)).toEqual([]);
      expect(scene.pass(5_000)).toEqual([]);
    }
    scene.take(a);
    expect(scene.pass(2 * maxAbsenceMs)).toEqual([`361000 forget ${b}`, `361000 forget ${c}`]);
  });

  it('does not accept that sooner if there are other nodes instead, which are used at once', () => {
    const scene = new Scene();
    scene.take(a, b);
    scene.ranking.set(a, 'down').set(b, 'down');
    expect(scene.take(c, d)).toEqual([`add ${c}`, `add ${d}`]);
    for (let ms = 0; ms < doubtMs - 5_000; ms += 5_000) {
      scene.take(c, d);
      expect(scene.pass(5_000)).toEqual([]);
    }
  });

  it('uses the latest addresses of a node in the lists', () => {
    const scene = new Scene();
    scene.take([a, b], c);
    expect(scene.take([b, d], c)).toEqual([`readdress ${b} ${d}`]);
    expect(scene.take([d], c)).toEqual([`readdress ${d}`]);
    expect(scene.members).toEqual([d, c]);
  });

  it('moves a member to the addresses at which it was found', () => {
    const scene = new Scene();
    scene.take(a, b);
    scene.take(a, c);
    const [, old, found] = scene.list.members;
    scene.list.merge(old as Member, found as Member);
    expect(scene.members).toEqual([a, c]);
    expect(scene.take(a, c)).toEqual([]);
    expect(scene.pass(2 * maxAbsenceMs)).toEqual([]);
  });
});
