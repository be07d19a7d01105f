import { expect, it } from 'vitest';
import { isoTime } from './columns.ts';
import { sql } from './statement.ts';

it('A time with an offset arrives in UTC', () => {
  expect(isoTime('2025-01-01 03:00:00.000001+05:30')).toBe('2024-12-31T21:30:00.000001Z');
  expect(isoTime('1880-01-01 00:00:00-00:25:21')).toBe('1880-01-01T00:25:21.000000Z');
});

it('JSON keeps the digits of a bigint, and refuses what it would lose', () => {
  const value = { id: 2n ** 60n, absent: undefined, at: [new Date(0)] };
  expect(sql`${value} ${sql.json('a')}`.values).toEqual([
    '{"id":1152921504606846976,"at":["1970-01-01T00:00:00.000Z"]}',
    '"a"',
  ]);
  for (const lost of [Number.NaN, new Map(), [undefined], sql`1`])
    expect(() => sql`${{ lost }}`).toThrow(/JSON cannot hold/);
  for (const lost of [[undefined], new Set(), [sql`1`]]) expect(() => sql`${lost}`).toThrow(/cannot bind/);
});
