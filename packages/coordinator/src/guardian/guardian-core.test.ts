import type { Message } from '@muster/rexi';
import { constants, surelyDeadAfter } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { GuardianEffect } from './guardian-core.ts';
import { GuardianCore } from './guardian-core.ts';
import type { ToGuardian } from './pipe.ts';
import { lineReader, toLine } from './pipe.ts';

const table = constants();
const bound = surelyDeadAfter(table);
const a = 'ws://a:1';
const b = 'ws://b:1';
const fenced: Message = { type: 'fenced', killed: 1, left: [] };

function words(effects: readonly GuardianEffect[]): string[] {
  return effects.map((effect) => {
    if (effect.do === 'send') return `${effect.address} ${inWords(effect.message)}`;
    if (effect.do === 'say') return `say ${Object.values(effect.message).join(' ')}`;
    return effect.do === 'exit' ? `exit ${effect.code}` : `${effect.do} ${effect.address}`;
  });
}

function inWords(message: Message): string {
  if (message.type === 'renew') return `renew ${message.session} at ${message.stamp}`;
  if (message.type === 'guard') return `guard ${message.number}`;
  return message.type === 'end' ? `end ${message.session}` : message.type;
}

/** Creates a guardian that is linked to these nodes and renews session 1 of each. */
function linked(...addresses: string[]): GuardianCore {
  const core = new GuardianCore(table, 4, 0);
  for (const address of addresses) {
    core.told({ do: 'node', address, node: 'n' }, 0);
    core.linked(address, 'n');
    core.told({ do: 'session', address, session: 1, bound: 6_000 }, 0);
  }
  return core;
}

/** Calls `tick` at each heartbeat interval until `until`. Returns the effects with their times. */
function ticks(core: GuardianCore, from: number, until: number): string[] {
  const done: string[] = [];
  for (let now = from; now <= until; now += table.heartbeat)
    done.push(...words(core.tick(now)).map((line) => `${now} ${line}`));
  return done;
}

describe('The guardian', () => {
  it('dials a node, sends its number, and then reports the link', () => {
    const core = new GuardianCore(table, 4, 0);
    expect(words(core.told({ do: 'node', address: a, node: 'w1' }, 0))).toEqual([`dial ${a}`]);
    expect(words(core.linked(a, 'w1'))).toEqual([`${a} guard 4`, `say linked ${a}`]);
    expect(words(core.told({ do: 'node', address: a, node: 'w1' }, 0))).toEqual([`say linked ${a}`]);
  });

  it('does not dial a node twice, and answers when it is linked', () => {
    const core = new GuardianCore(table, 1, 0);
    core.told({ do: 'node', address: a, node: 'w1' }, 0);
    expect(core.told({ do: 'node', address: a, node: 'w1' }, 0)).toEqual([]);
    expect(words(core.linked(a, 'w1'))).toEqual([`${a} guard 1`, `say linked ${a}`]);
    core.unlinked(a);
    expect(core.wants(a)).toBe(true);
    expect(words(core.linked(a, 'w1'))).toEqual([`${a} guard 1`]);
  });

  it('connects once to a node whose id is not known yet, and says so when it is', () => {
    const core = new GuardianCore(table, 1, 0);
    expect(words(core.told({ do: 'node', address: a }, 0))).toEqual([`dial ${a}`]);
    expect(words(core.linked(a, 'w1'))).toEqual([`${a} guard 1`]);
    expect(words(core.told({ do: 'node', address: a, node: 'w1' }, 0))).toEqual([`say linked ${a}`]);
  });

  it('dials again if another node than the expected one has answered', () => {
    const core = new GuardianCore(table, 1, 0);
    core.told({ do: 'node', address: a }, 0);
    core.linked(a, 'other');
    expect(words(core.told({ do: 'node', address: a, node: 'w1' }, 0))).toEqual([`hang-up ${a}`]);
    core.unlinked(a);
    expect(core.redials(a)).toBe(true);
    expect(words(core.linked(a, 'w1'))).toEqual([`${a} guard 1`, `say linked ${a}`]);
  });

  it('leaves a node alone that neither side can reach, and does not wait for it at the end', () => {
    const core = new GuardianCore(table, 1, 0);
    core.told({ do: 'node', address: a }, 0);
    expect(core.redials(a)).toBe(false);
    expect(words(core.told({ do: 'node', address: a, node: 'w1' }, 0))).toEqual([`dial ${a}`]);
    core.told({ do: 'node', address: b }, 0);
    core.linked(a, 'w1');
    expect(words(core.told({ do: 'release' }, 0))).toEqual([`${a} fence`]);
    expect(words(core.heard(a, fenced, 1))).toEqual(['exit 0']);
  });

  it('understands every line of a coordinator, whose form never changes, and answers as expected', () => {
    const core = linked();
    const said: string[] = [];
    const hear = lineReader<ToGuardian>((message) =>
      said.push(
        ...core.told(message, 0).flatMap((effect) => (effect.do === 'say' ? [toLine([1, effect.message])] : [])),
      ),
    );
    hear('{"do":"node","address":"ws://a:1","node":"w1"}\n{"do":"block","to":4096}\n');
    core.linked(a, 'w1');
    hear('{"do":"session","address":"ws://a:1","session":1,"bound":6000}\n{"do":"beat"}\n');
    hear('{"do":"end","address":"ws://a:1","session":1}\n{"do":"release"}\n');
    expect(said).toEqual([
      '[1,{"is":"registered","to":4096}]\n',
      '[1,{"is":"alive"}]\n',
      '[1,{"is":"ended","address":"ws://a:1","session":1,"stamp":0}]\n',
    ]);
  });

  it('acknowledges a block of counters', () => {
    expect(words(linked().told({ do: 'block', to: 4_096 }, 0))).toEqual(['say registered 4096']);
  });

  it('answers every beat, also while it fences', () => {
    const core = linked(a);
    expect(words(core.told({ do: 'beat' }, 0))).toEqual(['say alive']);
    core.pipeEnded(1);
    expect(words(core.told({ do: 'beat' }, 2))).toEqual(['say alive']);
  });
});

describe('The guardian of an unreachable node', () => {
  it("waits for the node's own lease if that is longer", () => {
    const core = linked(a);
    core.told({ do: 'session', address: a, session: 2, bound: 60_000 }, 0);
    core.unlinked(a);
    core.pipeEnded(0);
    expect(core.tick(59_000)).toEqual([]);
    expect(words(core.tick(60_001))).toEqual(['exit 3']);
  });
});

describe('The renewal of leases', () => {
  it('rule 8: echoes timestamps only for live sessions', () => {
    const core = linked(a);
    expect(words(core.heard(a, { type: 'heartbeat', stamp: 77 }, 10))).toEqual([`${a} renew 1 at 77`]);
    core.told({ do: 'node', address: b, node: 'n' }, 0);
    core.linked(b, 'n');
    expect(core.heard(b, { type: 'heartbeat', stamp: 5 }, 10)).toEqual([]);
  });

  it('rule 9: stops after `end`, informs the node, and returns the newest echoed timestamp', () => {
    const core = linked(a);
    core.heard(a, { type: 'heartbeat', stamp: 90 }, 10);
    core.heard(a, { type: 'heartbeat', stamp: 80 }, 11);
    expect(words(core.told({ do: 'end', address: a, session: 1 }, 20))).toEqual([`${a} end 1`, `say ended ${a} 1 90`]);
    expect(core.heard(a, { type: 'heartbeat', stamp: 99 }, 30)).toEqual([]);
  });

  it('rule 9: answers `end` even for an unreachable node', () => {
    const core = linked(a);
    core.unlinked(a);
    expect(words(core.told({ do: 'end', address: a, session: 1 }, 20))).toEqual([`say ended ${a} 1 0`]);
  });

  it('rule 9: continues after the end of an older session', () => {
    const core = linked(a);
    core.told({ do: 'session', address: a, session: 2, bound: 6_000 }, 5);
    expect(words(core.told({ do: 'end', address: a, session: 1 }, 20))).toEqual([`${a} end 1`, `say ended ${a} 1 0`]);
    expect(words(core.heard(a, { type: 'heartbeat', stamp: 99 }, 30))).toEqual([`${a} renew 2 at 99`]);
  });

  it('continues while a coordinator stalls for up to V', () => {
    const core = linked(a);
    core.told({ do: 'beat' }, 500);
    expect(ticks(core, 1_000, 30_000)).toEqual([]);
    expect(core.heard(a, { type: 'heartbeat', stamp: 1 }, 500 + table.vouch)).toHaveLength(1);
    expect(core.heard(a, { type: 'heartbeat', stamp: 2 }, 501 + table.vouch)).toEqual([]);
  });
});

describe('The guardian whose coordinator has given a node up', () => {
  const forget = { do: 'forget', address: a, bound: 0 } as const;

  it('keeps it until the node’s own lease must have ended its jobs, whoever renewed that last, and says so', () => {
    const core = linked(a, b);
    core.told({ do: 'end', address: a, session: 1 }, 10_000);
    expect(core.told(forget, 10_000)).toEqual([]);
    const done: string[] = [];
    for (let now = 11_000; now <= 30_000; now += table.heartbeat) {
      core.told({ do: 'beat' }, now);
      done.push(...words(core.tick(now)).map((line) => `${now} ${line}`));
    }
    // 6 s, and the rest of the heartbeat.
    expect(done).toEqual([`17000 drop ${a}`, `17000 say forgotten ${a}`]);
    expect(core.wants(a)).toBe(false);
    expect(words(core.pipeEnded(30_100))).toEqual([`${b} fence`]);
  });

  it('fences it as well if the coordinator dies before that', () => {
    const core = linked(a);
    core.told({ do: 'end', address: a, session: 1 }, 10_000);
    core.told(forget, 10_000);
    expect(words(core.pipeEnded(11_000))).toEqual([`${a} fence`]);
    expect(words(core.heard(a, fenced, 11_010))).toEqual(['exit 0']);
  });

  it('keeps it as long as a session is vouched for', () => {
    const core = linked(a);
    core.told(forget, 1_000);
    expect(ticks(core, 1_000, 29_000)).toEqual([]);
  });

  it('drops it at once when the node has ended, or when one process was known by two addresses', () => {
    const core = linked(a, b);
    core.told(forget, 1_000);
    expect(words(core.nodeGone(a, 1_100))).toEqual([`drop ${a}`, `say forgotten ${a}`]);
    expect(core.replaced(b)).toEqual([]);
    core.told({ ...forget, address: b }, 1_200);
    expect(words(core.replaced(b))).toEqual([`drop ${b}`, `say forgotten ${b}`]);
  });

  it('dials it at the addresses that it was told last', () => {
    const core = linked(a);
    expect(core.targetOf(a).addresses).toEqual([a]);
    core.told({ do: 'node', address: a, node: 'n', addresses: [b] }, 0);
    expect(core.targetOf(a).addresses).toEqual([b]);
  });
});

describe('a guardian fences', () => {
  it('every node when its pipe ends, and exits when all have answered', () => {
    const core = linked(a, b);
    expect(words(core.pipeEnded(100))).toEqual([`${a} fence`, `${b} fence`]);
    expect(core.pipeEnded(101)).toEqual([]);
    expect(words(core.heard(a, fenced, 120))).toEqual([]);
    expect(words(core.heard(b, fenced, 130))).toEqual(['exit 0']);
  });

  it('nothing if it knows no node, and exits at once', () => {
    expect(words(new GuardianCore(table, 1, 0).pipeEnded(1))).toEqual(['exit 0']);
  });

  it('silently when it is released', () => {
    expect(words(linked(a).told({ do: 'release' }, 5))).toEqual([`${a} fence`]);
  });

  it('a coordinator that stalls for more than V, after a notice', () => {
    const core = linked(a);
    expect(ticks(core, 1_000, 31_000)).toEqual([
      '31000 say fencing the coordinator gave no sign of life',
      `31000 ${a} fence`,
    ]);
    expect(core.told({ do: 'block', to: 9 }, 31_001)).toEqual([]);
    expect(words(core.heard(a, fenced, 31_010))).toEqual(['exit 0']);
  });

  it('rule 10: not at a late tick, because messages may wait in the pipe', () => {
    const core = linked(a);
    ticks(core, 1_000, 5_000);
    expect(core.tick(60_000)).toEqual([]);
    core.told({ do: 'beat' }, 60_001);
    expect(core.tick(61_000)).toEqual([]);
  });

  it('again if jobs took longer than K', () => {
    const core = linked(a);
    core.pipeEnded(0);
    expect(words(core.heard(a, { type: 'fenced', killed: 0, left: [3] }, 500))).toEqual([`${a} fence`]);
    expect(words(core.heard(a, fenced, 600))).toEqual(['exit 0']);
  });

  it('a node that is linked later, after it has sent its number', () => {
    const core = linked(a);
    core.told({ do: 'node', address: b, node: 'n' }, 0);
    expect(words(core.pipeEnded(10))).toEqual([`${a} fence`]);
    expect(core.wants(b)).toBe(true);
    expect(words(core.linked(b, 'n'))).toEqual([`${b} guard 4`, `${b} fence`]);
    core.heard(a, fenced, 20);
    expect(core.wants(a)).toBe(false);
    expect(words(core.heard(b, fenced, 30))).toEqual(['exit 0']);
  });

  it('and exits with 3 if a node is unreachable, but not before its leases have expired', () => {
    const core = linked(a, b);
    core.heard(b, { type: 'heartbeat', stamp: 1 }, 2_000);
    core.unlinked(b);
    core.pipeEnded(1_000);
    core.heard(a, fenced, 1_010);
    const done = ticks(core, 2_000, 12_000);
    const first = Number(done[0]?.split(' ')[0]);
    expect(done[0]).toMatch(/ exit 3$/);
    expect(first).toBeGreaterThan(2_000 + bound);
    expect(first).toBeLessThanOrEqual(2_000 + bound + table.heartbeat);
  });

  it('without waiting for a node that has ended with all its jobs', () => {
    const core = linked(a, b);
    core.unlinked(b);
    expect(core.nodeGone(b, 50)).toEqual([]);
    expect(core.wants(b)).toBe(true);
    expect(words(core.pipeEnded(100))).toEqual([`${a} fence`]);
    expect(core.wants(b)).toBe(false);
    expect(words(core.heard(a, fenced, 120))).toEqual(['exit 0']);
  });

  it('a restarted node, although its previous process had ended', () => {
    const core = linked(a);
    core.unlinked(a);
    core.nodeGone(a, 50);
    core.linked(a, 'n');
    expect(words(core.pipeEnded(100))).toEqual([`${a} fence`]);
    core.unlinked(a);
    expect(words(core.nodeGone(a, 200))).toEqual(['exit 0']);
  });

  it('and renews nothing afterwards', () => {
    const core = linked(a);
    core.pipeEnded(0);
    expect(core.heard(a, { type: 'heartbeat', stamp: 9 }, 1)).toEqual([]);
  });
});
