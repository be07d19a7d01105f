import { expect, it } from 'vitest';
import { ColumnCheckCache } from './duckdb-checks.ts';
import { sql } from './statement.ts';

it('DuckDB is asked about a query again only with other values, after a refusal, or when its columns have changed', async () => {
  const checks = new ColumnCheckCache();
  let asked = 0;
  async function query(value: unknown, cast?: string): Promise<number> {
    try {
      const answer = await checks.ask(sql`SELECT ${value}`, async () => (asked += 1));
      if (cast !== undefined) checks.confirm([{ name: 'a', kind: 'plain', cast }]);
      return answer;
    } finally {
      checks.endTransaction();
    }
  }
  expect([await query(1), await query(1, 'INT'), await query('1', 'TEXT'), await query(1, 'INT')]).toEqual([
    1, 2, 3, 2,
  ]);
  await expect(query(1, 'DOUBLE')).rejects.toMatchObject({ code: 'unavailable' });
  expect(await query(1, 'DOUBLE')).toBe(4);
});
