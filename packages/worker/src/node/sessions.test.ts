import { CloseCode, constants } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { processorTime } from '../../test/processor-time.ts';
import type { LinkId, Session, SessionEffect } from './sessions.ts';
import { Sessions } from './sessions.ts';

const table = constants();
/** How long a session lasts without a renewal. The rest of its lease is the grace of its jobs. */
const term = table.lease - table.killGrace;
const who = 'aaaaaaaaaaaaaaaa';
const coordinator: LinkId = 1;
const guardian: LinkId = 2;
const other: LinkId = 3;

/** A session table whose ended sessions have no jobs, unless they are marked as busy. */
function bench(): {
  sessions: Sessions;
  /** Carries out effects like the agent, and records what a link or the job table would get. */
  take(effects: readonly SessionEffect[], now?: number): string[];
  busy: Set<number>;
  ended: Session[];
} {
  const sessions = new Sessions({ constants: table, jobs: () => [] });
  const busy = new Set<number>();
  const ended: Session[] = [];
  function take(effects: readonly SessionEffect[], now = 0): string[] {
    return effects.flatMap((effect) => {
      if (effect.do === 'send') return [`${effect.link} ${said(effect.message)}`];
      if (effect.do === 'close') return [`${effect.link} closed ${effect.code}`];
      if (effect.do === 'opened') return [`opened ${effect.session.number}`];
      if (effect.do === 'move') return [`${effect.link} carries ${effect.session.number} on from ${effect.read}`];
      ended.push(effect.session);
      const line = `end ${effect.session.number} ${effect.code} by ${effect.by}`;
      return busy.has(effect.session.number) ? [line] : [line, ...take(sessions.jobsGone(effect.session, 0, now))];
    });
  }
  return { sessions, take, busy, ended };
}

function said(message: Extract<SessionEffect, { do: 'send' }>['message']): string {
  switch (message.type) {
    case 'session-accepted':
      return `accepted ${message.session} at ${message.stamp}`;
    case 'session-refused':
      return `refused ${message.session} ${message.code}`;
    case 'fenced':
      return `fenced killed ${message.killed} left [${message.left.join()}]`;
    case 'ended':
      return `ended ${message.session}`;
    default:
      return message.type;
  }
}

describe('rule 19: a session whose link broke', () => {
  const resume = (sessions: Sessions, session: number, now: number): SessionEffect[] =>
    sessions.resuming({ incarnation: who, link: other, session, read: 70 }, now);

  it('is resumed over another one, with the same conversation', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(sessions.linkBroke(who, coordinator, 'peer', 100))).toEqual([]);
    expect(take(resume(sessions, 1, 500), 500)).toEqual([`${other} carries 1 on from 70`]);
    expect(sessions.current(who, coordinator)?.number).toBe(1);
  });

  it('is also resumed if the node has not noticed the loss', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(resume(sessions, 1, 500))).toEqual([`${other} carries 1 on from 70`]);
  });

  it('stays on the newest link, whichever is read last', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    const at = (link: LinkId): string[] =>
      take(sessions.resuming({ incarnation: who, link, session: 1, read: 70 }, 500));
    expect(at(9)).toEqual(['9 carries 1 on from 70']);
    expect(at(8)).toEqual([`8 closed ${CloseCode.replaced}`]);
    expect(at(10)).toEqual(['10 carries 1 on from 70']);
  });

  it('lives until its lease expires, and is unknown afterwards', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.linkBroke(who, coordinator, 'silent', 100));
    expect(take(resume(sessions, 1, term), term)).toEqual([
      'end 1 lease_lost by lease',
      `${coordinator} closed ${CloseCode.leaseLost}`,
      `${other} refused 1 session_unknown`,
    ]);
  });

  it('rule 11: ends a moment after both links were closed, unless it is resumed before', () => {
    const closed = (): ReturnType<typeof bench> => {
      const one = bench();
      one.take(one.sessions.opening(who, coordinator, 1, 0));
      one.take(one.sessions.guard(who, guardian, 1, 0));
      one.take(one.sessions.linkEnded(who, guardian, 'peer', 100));
      one.take(one.sessions.linkBroke(who, coordinator, 'peer', 100));
      return one;
    };
    const ends = closed();
    expect(ends.take(ends.sessions.expire(100 + table.closedGrace))).toContain('end 1 down by closed links');
    const goesOn = closed();
    goesOn.take(resume(goesOn.sessions, 1, 500));
    expect(goesOn.sessions.nextExpiry).toBe(term);
  });

  it.each([
    ['fenced', (sessions: Sessions) => sessions.fence(who, guardian, 100), 'fenced'],
    ['given up', (sessions: Sessions) => sessions.endedByGuardian(who, guardian, 1, 100), 'session_unknown'],
    ['followed by a newer one', (sessions: Sessions) => sessions.opening(who, 9, 2, 100), 'session_unknown'],
    [
      'over, and its conversation with it',
      (sessions: Sessions) => sessions.linkEnded(who, coordinator, 'peer', 100),
      'session_unknown',
    ],
  ])('cannot be resumed if it was %s', (_how, end, code) => {
    const { sessions, take } = bench();
    take(sessions.guard(who, guardian, 1, 0));
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.linkBroke(who, coordinator, 'peer', 50));
    take(end(sessions));
    expect(take(resume(sessions, 1, 200), 200)).toEqual([`${other} refused 1 ${code}`]);
  });

  it('cannot be resumed while it waits for the jobs of an older one, because it was never accepted', () => {
    const { sessions, take, busy } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.opening(who, 9, 2, 0));
    expect(take(resume(sessions, 2, 100))).toEqual([`${other} refused 2 session_unknown`]);
  });
});

describe('a session', () => {
  it('is accepted with the timestamp at which its first lease starts', () => {
    const { sessions, take } = bench();
    expect(take(sessions.opening(who, coordinator, 1, 1_000.7))).toEqual(['opened 1', '1 accepted 1 at 1000']);
    expect(sessions.current(who, coordinator)?.number).toBe(1);
    expect(sessions.current(who, other)).toBeUndefined();
    expect(sessions.open(who)?.number).toBe(1);
    expect(sessions.nextExpiry).toBe(1_000 + term);
  });

  it('waits until the jobs of the previous one are dead', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(sessions.opening(who, other, 2, 100))).toEqual(['end 1 down by newer session', '1 closed 4008']);
    expect(sessions.current(who, other)).toBeUndefined();
    expect(sessions.open(who)).toBeUndefined();
    expect(take(sessions.jobsGone(ended[0] as Session, 3, 350))).toEqual(['opened 2', '3 accepted 2 at 350']);
    expect(sessions.current(who, other)?.number).toBe(2);
  });

  it('waits for the jobs of all previous ones', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1).add(2);
    take(sessions.opening(who, 11, 1, 0));
    take(sessions.opening(who, 12, 2, 0));
    expect(take(sessions.opening(who, 13, 3, 0))).toEqual(['12 closed 4008']);
    expect(ended.map(({ number }) => number)).toEqual([1]);
    expect(take(sessions.jobsGone(ended[0] as Session, 0, 10))).toEqual(['opened 3', '13 accepted 3 at 10']);
  });

  it('rule 8: is refused if a newer number was seen, even if it arrives later', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 2, 0));
    expect(take(sessions.opening(who, other, 1, 1))).toEqual(['3 refused 1 stale']);
    expect(take(sessions.opening(who, other, 2, 2))).toEqual(['3 refused 2 stale']);
    expect(sessions.current(who, coordinator)?.number).toBe(2);
  });

  it('is not accepted after its link was lost', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.opening(who, other, 2, 0));
    take(sessions.linkEnded(who, other, 'silent', 1));
    expect(take(sessions.jobsGone(ended[0] as Session, 0, 2))).toEqual([]);
    expect(take(sessions.expire(term))).toEqual([]);
    expect(sessions.nextExpiry).toBe(Infinity);
  });

  it('does not reveal other incarnations', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 5, 0));
    expect(take(sessions.opening('bbbbbbbbbbbbbbbb', other, 1, 0))).toEqual(['opened 1', '3 accepted 1 at 0']);
    expect(sessions.current(who, coordinator)?.number).toBe(5);
  });
});

describe('a lease', () => {
  it('rule 8: expires L after the newest echoed timestamp', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.renew(who, 1, 2_000, 2_100));
    expect(take(sessions.expire(2_000 + term - 1))).toEqual([]);
    expect(take(sessions.expire(2_000 + term))).toEqual(['end 1 lease_lost by lease', '1 closed 4010']);
  });

  it('rule 8: is not extended by a delayed renewal', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.renew(who, 1, 1_000, 1_000));
    take(sessions.renew(who, 1, 500, 5_600));
    expect(sessions.nextExpiry).toBe(1_000 + term);
    take(sessions.renew(who, 1, 1_000, 5_700));
    expect(sessions.nextExpiry).toBe(1_000 + term);
  });

  it('rule 8: is not revived by a renewal after its expiry', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(sessions.renew(who, 1, 5_000, 5_000))).toEqual(['end 1 lease_lost by lease', '1 closed 4010']);
    expect(sessions.open(who)).toBeUndefined();
    expect(take(sessions.renew(who, 1, 5_001, 5_001))).toEqual([]);
    expect(sessions.nextExpiry).toBe(Infinity);
  });

  it('ignores timestamps that this node has not sent yet, and other session numbers', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.renew(who, 1, 9_000, 100));
    take(sessions.renew(who, 2, 90, 100));
    expect(sessions.nextExpiry).toBe(term);
  });

  it('rule 8: ends the session, not the incarnation', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.expire(term));
    expect(take(sessions.opening(who, other, 2, 6_000))).toEqual(['opened 2', '3 accepted 2 at 6000']);
  });

  it('expires before a node that was stopped handles anything else', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(sessions.opening(who, other, 2, 20_000), 20_000)).toEqual([
      'end 1 lease_lost by lease',
      'opened 2',
      '3 accepted 2 at 20000',
      '1 closed 4010',
    ]);
  });

  it('always expires L after the newest timestamp that arrived in time', () => {
    const renewals = fc.array(
      fc.record({ after: fc.nat(3_000), age: fc.nat(8_000), session: fc.integer({ min: 1, max: 2 }) }),
    );
    fc.assert(
      fc.property(renewals, (all) => {
        const { sessions, take } = bench();
        take(sessions.opening(who, coordinator, 1, 0));
        let now = 0;
        let end = term;
        for (const { after, age, session } of all) {
          now += after;
          const stamp = Math.max(0, now - age);
          if (now < end && session === 1) end = Math.max(end, stamp + term);
          take(sessions.renew(who, session, stamp, now));
          expect(sessions.open(who) !== undefined).toBe(now < end);
        }
      }),
    );
  });
});

describe('a fence', () => {
  it('rule 8: ends the session, refuses the incarnation, and is answered when its jobs are dead', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.guard(who, guardian, 1, 0));
    expect(take(sessions.fence(who, guardian, 100))).toEqual(['end 1 fenced by fence', '1 closed 4009']);
    expect(take(sessions.opening(who, other, 2, 101))).toEqual(['3 refused 2 fenced']);
    expect(take(sessions.jobsGone(ended[0] as Session, 4, 300))).toEqual(['2 fenced killed 4 left []']);
  });

  it('is answered at once if no job runs', () => {
    const { sessions, take } = bench();
    take(sessions.guard(who, guardian, 1, 0));
    expect(take(sessions.fence(who, guardian, 100))).toEqual(['2 fenced killed 0 left []']);
  });

  it('lists the surviving jobs after K, once', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.fence(who, guardian, 100));
    expect(take(sessions.fenceOverdue(who, [7, 9]))).toEqual(['2 fenced killed 0 left [7,9]']);
    expect(take(sessions.fenceOverdue(who, [7, 9]))).toEqual([]);
    expect(take(sessions.jobsGone(ended[0] as Session, 2, 900))).toEqual([]);
    expect(take(sessions.fence(who, guardian, 901))).toEqual(['2 fenced killed 2 left []']);
  });

  it('is answered to every guardian that sent it and is still linked', () => {
    const { sessions, take, busy, ended } = bench();
    busy.add(1);
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.guard(who, 21, 1, 0));
    take(sessions.fence(who, 21, 1));
    take(sessions.guard(who, 22, 2, 2));
    take(sessions.fence(who, 22, 3));
    take(sessions.linkEnded(who, 21, 'peer', 4));
    expect(take(sessions.jobsGone(ended[0] as Session, 1, 5))).toEqual(['22 fenced killed 1 left []']);
  });

  it('rule 8: is kept for an hour, and then forgotten with the incarnation', () => {
    const { sessions, take } = bench();
    take(sessions.guard(who, guardian, 3, 0));
    take(sessions.fence(who, guardian, 1_000));
    take(sessions.linkEnded(who, guardian, 'peer', 2_000));
    expect(take(sessions.opening(who, coordinator, 1, 1_000 + table.fence - 1))).toEqual(['1 refused 1 fenced']);
    // The refusal was a sign of life, so the hour starts there.
    expect(take(sessions.opening(who, coordinator, 1, 1_000 + 2 * table.fence - 1))).toEqual([
      'opened 1',
      `1 accepted 1 at ${1_000 + 2 * table.fence - 1}`,
    ]);
  });
});

describe('a guardian that reports the end of a session', () => {
  it('rule 8: ends it and gets an answer', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    expect(take(sessions.endedByGuardian(who, guardian, 1, 10))).toEqual([
      'end 1 down by guardian',
      '1 closed 4008',
      '2 ended 1',
    ]);
    expect(take(sessions.endedByGuardian(who, guardian, 1, 20))).toEqual(['2 ended 1']);
  });

  it('prevents it from being opened later if it had been given up', () => {
    const { sessions, take } = bench();
    take(sessions.endedByGuardian(who, guardian, 2, 0));
    expect(take(sessions.opening(who, coordinator, 2, 1))).toEqual(['1 refused 2 stale']);
    expect(take(sessions.opening(who, coordinator, 3, 1))).toEqual(['opened 3', '1 accepted 3 at 1']);
  });

  it('does not affect a newer session', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.opening(who, other, 2, 0));
    expect(take(sessions.endedByGuardian(who, guardian, 1, 10))).toEqual(['2 ended 1']);
    expect(sessions.current(who, other)?.number).toBe(2);
  });
});

describe('guardians', () => {
  it('is disconnected if its number is lower than a known one', () => {
    const { sessions, take } = bench();
    expect(take(sessions.guard(who, 21, 2, 0))).toEqual([]);
    expect(take(sessions.guard(who, 22, 1, 1))).toEqual([`22 closed ${CloseCode.staleGuardian}`]);
    expect(sessions.isGuardian(who, 21)).toBe(true);
    expect(sessions.isGuardian(who, 22)).toBe(false);
  });

  it('replaces the previous guardian, and its own previous link', () => {
    const { sessions, take } = bench();
    take(sessions.guard(who, 21, 1, 0));
    expect(take(sessions.guard(who, 22, 1, 1))).toEqual([`21 closed ${CloseCode.replaced}`]);
    expect(take(sessions.guard(who, 23, 2, 2))).toEqual([`22 closed ${CloseCode.replaced}`]);
    expect(sessions.isGuardian(who, 22)).toBe(false);
    expect(sessions.isGuardian(who, 23)).toBe(true);
  });
});

describe('links that the peer closes', () => {
  const closed = 'peer';
  const silent = 'silent';
  const reset = 'reset';

  function guarded(): ReturnType<typeof bench> {
    const it = bench();
    it.take(it.sessions.opening(who, coordinator, 1, 0));
    it.take(it.sessions.guard(who, guardian, 1, 0));
    return it;
  }

  it('rule 11: end the session one second later if both are closed', () => {
    const { sessions, take } = guarded();
    take(sessions.linkEnded(who, coordinator, closed, 100));
    expect(sessions.nextExpiry).toBe(term);
    take(sessions.linkEnded(who, guardian, closed, 200));
    expect(take(sessions.expire(200 + table.closedGrace - 1))).toEqual([]);
    expect(take(sessions.expire(200 + table.closedGrace))).toEqual(['end 1 down by closed links']);
  });

  it.each([
    ["the coordinator's", reset, closed],
    ["the guardian's", closed, reset],
  ] as const)(
    'rule 11: end it too if %s was reset, as a kernel does if something was unread',
    (_whose, first, second) => {
      const { sessions, take } = guarded();
      take(sessions.linkEnded(who, coordinator, first, 100));
      take(sessions.linkEnded(who, guardian, second, 100));
      expect(take(sessions.expire(100 + table.closedGrace))).toEqual(['end 1 down by closed links']);
    },
  );

  it.each([
    ["the coordinator's link fell silent", silent, closed],
    ["the guardian's link fell silent", closed, silent],
    ['both were reset, as a router does', reset, reset],
  ] as const)('rule 11: do not end it if %s', (_what, first, second) => {
    const { sessions, take } = guarded();
    take(sessions.linkEnded(who, coordinator, first, 100));
    take(sessions.linkEnded(who, guardian, second, 100));
    expect(take(sessions.expire(term - 1))).toEqual([]);
    expect(sessions.nextExpiry).toBe(term);
  });

  it('rule 11: do not end it if the guardian returns in time', () => {
    const { sessions, take } = guarded();
    take(sessions.linkEnded(who, coordinator, closed, 100));
    take(sessions.linkEnded(who, guardian, closed, 100));
    take(sessions.guard(who, other, 1, 900));
    expect(take(sessions.expire(term - 1))).toEqual([]);
  });

  it('rule 11: do not end it if the coordinator returns in time', () => {
    const { sessions, take } = guarded();
    take(sessions.linkEnded(who, coordinator, closed, 100));
    take(sessions.linkEnded(who, guardian, closed, 100));
    expect(take(sessions.opening(who, other, 2, 900), 900)).toEqual([
      'end 1 down by newer session',
      'opened 2',
      '3 accepted 2 at 900',
    ]);
    expect(take(sessions.expire(1_100))).toEqual([]);
    expect(sessions.open(who)?.number).toBe(2);
  });

  it('rule 11: also end it if there never was a guardian', () => {
    const { sessions, take } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    take(sessions.linkEnded(who, coordinator, closed, 100));
    expect(take(sessions.expire(1_100))).toEqual(['end 1 down by closed links']);
  });

  it('rule 11: start the second when both are closed, whatever ends later', () => {
    const { sessions, take } = guarded();
    take(sessions.guard(who, other, 2, 0));
    take(sessions.linkEnded(who, coordinator, closed, 100));
    take(sessions.linkEnded(who, other, closed, 100));
    // The link of the older guardian, which was replaced, ends only now.
    take(sessions.linkEnded(who, guardian, silent, 900));
    expect(take(sessions.expire(1_100))).toEqual(['end 1 down by closed links']);
  });

  it('let a session without a link continue under its lease', () => {
    const { sessions, take } = guarded();
    take(sessions.linkEnded(who, coordinator, closed, 100));
    take(sessions.renew(who, 1, 4_000, 4_000));
    expect(take(sessions.expire(4_000 + term - 1))).toEqual([]);
    expect(take(sessions.expire(4_000 + term))).toEqual(['end 1 lease_lost by lease']);
  });
});

describe('the memory of many incarnations', () => {
  const nameOf = (i: number): string => i.toString(16).padStart(16, '0');

  it('does not slow down active ones', () => {
    const { sessions, take } = bench();
    const many = 50_000;
    for (let i = 0; i < many; i += 1) take(sessions.fence(nameOf(i), guardian, 1), 1);
    take(sessions.opening(who, coordinator, 1, 1), 1);
    const since = processorTime();
    let soonest = Infinity;
    for (let i = 0; i < many; i += 1) {
      take(sessions.renew(who, 1, 1 + i / many, 2));
      soonest = Math.min(soonest, sessions.nextExpiry);
    }
    // If each message searched them all, this would take a minute.
    expect(processorTime() - since).toBeLessThan(3_000);
    expect(soonest).toBeGreaterThan(term);
  });

  it('is kept until none of their messages can arrive any more', () => {
    const { sessions, take } = bench();
    take(sessions.fence(who, guardian, 1_000));
    sessions.linkEnded(who, guardian, 'peer', 2_000);
    const again = (now: number): string[] => take(sessions.opening(who, coordinator, 1, now));
    expect(again(2_000 + table.fence - 1)).toEqual(['1 refused 1 fenced']);
    expect(again(2_000 + 2 * table.fence)).toEqual(['opened 1', expect.stringContaining('accepted 1')]);
  });

  it('lists as many surviving jobs of a fence as fit in a message', () => {
    const { sessions, take, busy } = bench();
    take(sessions.opening(who, coordinator, 1, 0));
    busy.add(1);
    take(sessions.fence(who, guardian, 1));
    const left = Array.from({ length: 5_000 }, (_, i) => i + 1);
    const [said] = sessions.fenceOverdue(who, left);
    expect(said).toMatchObject({ message: { type: 'fenced', left: left.slice(0, 4_096) } });
  });
});
