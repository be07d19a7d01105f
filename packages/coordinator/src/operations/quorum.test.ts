import { ClusterError } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { addOutcome, quorumOf, resultOf } from './quorum.ts';
import type { PartOutcome } from '../contract/results.ts';

const lost = new ClusterError('down', 'lost');
const outcome = fc.option(fc.nat(2), { nil: undefined });

function told(value: number | undefined, i: number): PartOutcome<number> {
  return value === undefined ? { shard: 's', error: lost } : { shard: 's', node: `n${i}`, value };
}

/** A simple model that counts all outcomes again each time. */
function obvious(outcomes: readonly PartOutcome<number>[], copies: number, read: number): string | undefined {
  const counts = [0, 1, 2].map(
    (value) => outcomes.filter((one) => one.error === undefined && one.value === value).length,
  );
  const most = Math.max(...counts);
  if (most >= read) return 'agreed';
  return most + copies - outcomes.length < read ? 'impossible' : undefined;
}

describe('A quorum', () => {
  it('is decided as early as possible, but not earlier', () => {
    fc.assert(
      fc.property(fc.array(outcome, { minLength: 1, maxLength: 7 }), fc.nat(6), (values, more) => {
        const copies = values.length;
        const read = 1 + (more % copies);
        let state = quorumOf<number>(copies, read);
        const so: PartOutcome<number>[] = [];
        for (const [i, value] of values.entries()) {
          so.push(told(value, i));
          const [next, decided] = addOutcome(state, so[i] as PartOutcome<number>, (one) => one);
          state = next;
          expect(decided).toBe(obvious(so, copies, read));
          if (decided === undefined) continue;
          const result = resultOf(state);
          if (decided === 'agreed') expect(result?.agreed).toBe(read);
          const differing = so.filter((one) => one.error === undefined && one.value !== result?.value);
          expect(new Set(result?.differing)).toEqual(new Set(result === undefined ? undefined : differing));
          return;
        }
      }),
      { numRuns: 2_000 },
    );
  });

  it('compares answers only by their digest', () => {
    const answers = [
      { rev: 1, at: 'a' },
      { rev: 1, at: 'b' },
    ];
    let state = quorumOf<{ rev: number; at: string }>(3, 2);
    let decided: string | undefined;
    for (const value of answers)
      [state, decided] = addOutcome(state, { shard: 's', node: value.at, value }, ({ rev }) => ({ rev }));
    expect(decided).toBe('agreed');
    expect(resultOf(state)).toMatchObject({ value: { at: 'a' }, agreed: 2, differing: [] });
  });

  it.each([
    [{ n: 0, id: Buffer.of(1) }, { id: Uint8Array.of(1), n: -0 }, 'agreed'],
    [2n ** 62n, 2n ** 62n + 1n, 'impossible'],
    [[1], [1n], 'impossible'],
    [{ at: null }, { at: undefined }, 'impossible'],
  ])('of %o and %o is %s, by the equality of groups', (a, b, decided) => {
    const [state] = addOutcome(quorumOf<unknown>(2, 2), { shard: 's', node: 'a', value: a }, (value) => value);
    expect(addOutcome(state, { shard: 's', node: 'b', value: b }, (value) => value)[1]).toBe(decided);
  });

  it('takes invalid dates for equal, in any place', () => {
    let state = quorumOf<{ at: Date[] }>(2, 2);
    let decided: string | undefined;
    for (const node of ['a', 'b'])
      [state, decided] = addOutcome(
        state,
        { shard: 's', node, value: { at: [new Date(Number.NaN)] } },
        (value) => value,
      );
    expect(decided).toBe('agreed');
  });
});
