import { describe, expect, it } from 'vitest';
import type { Roster, RosterEntry } from './roster.ts';
import { changeRoster, digestOfRoster, isRoster, mergeRosters } from './roster.ts';

const change = (roster: Roster, state: RosterEntry['state'], kinds: string[] = [], store = 's'): Roster =>
  changeRoster(roster, { store, node: 'a', state, kinds });

describe('A roster', () => {
  const holds = change([], 'holds', ['account']);

  it('keeps both kinds that two coordinators have added at the same time', () => {
    const [one, other] = [change(holds, 'holds', ['cart']), change(holds, 'holds', ['basket'])];
    expect(mergeRosters(one, other)[0]?.kinds).toEqual(['account', 'basket', 'cart']);
    expect(digestOfRoster(mergeRosters(one, other))).toBe(digestOfRoster(mergeRosters(other, one)));
  });

  it('does not let an older copy bring back a store that has drained, nor any copy one that was given up', () => {
    const drained = change(holds, 'drained');
    const again = change(drained, 'holds', ['cart']);
    expect(mergeRosters(drained, holds)).toEqual(drained);
    expect(mergeRosters(drained, again)).toEqual(again);
    expect(mergeRosters(again, change(holds, 'given-up'))).toMatchObject([{ state: 'given-up', kinds: [] }]);
  });

  it('forgets the oldest of very many nodes that have drained, but none that holds logs', () => {
    const past = Array.from({ length: 1_200 }, (_, n) => ({
      store: `${n}`,
      node: `${n}`,
      generation: n + 2,
      state: 'drained' as const,
      kinds: [],
    }));
    const stores = mergeRosters(holds, past).map(({ store }) => store);
    expect([stores.length, stores.includes('s'), stores.includes('199'), stores.includes('200')]).toEqual([
      1_001,
      true,
      false,
      true,
    ]);
  });

  it('is told from other values', () => {
    const others = [null, [null], [{ ...holds[0], kinds: [1] }], [{ ...holds[0], state: 'lost' }]];
    expect([holds, ...others].filter(isRoster)).toEqual([holds]);
  });
});
