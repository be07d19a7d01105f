import * as api from '@duckdb/node-api';
import { afterAll, expect, it } from 'vitest';
import { checkColumnUses } from './column-uses.ts';
import { Session } from './engine.ts';
import { check } from './guard.ts';
import type { Table } from './schema.ts';

const instance = await api.DuckDBInstance.create(':memory:', { threads: '1' });
const session = new Session(api, await instance.connect());
afterAll(() => {
  session.handle.closeSync();
  instance.closeSync();
});

const texts = (...names: string[]) => names.map((name) => ({ name, type: 'VARCHAR' }));
const unclear = { column: 'price', kind: 'unclear', has: 'price is unclear' };
const tables = new Map(
  [
    { name: 't', columns: texts('city', 'price'), restrictions: [unclear] },
    { name: 'u', columns: [{ name: 'price', type: 'DOUBLE' }] },
    { name: 'sizes', columns: texts('price'), restrictions: [{ ...unclear, notation: 'plain' }] },
    { name: 'ids', columns: texts('price'), restrictions: [{ ...unclear, notation: 'digits' }] },
    { name: 'labels', columns: texts('price') },
  ].map((table) => [table.name, table as unknown as Table]),
);

async function run(text: string): Promise<void> {
  checkColumnUses(check(await session.parse(text), [...tables.keys()]).tree, [100, '100'], tables, false);
}

it.each([
  'FROM t ORDER BY Price',
  'FROM t ORDER BY 2',
  'FROM t ORDER BY ALL',
  'SELECT price AS p FROM t ORDER BY p',
  'SELECT max(trim(price)) FROM t',
  'SELECT min(COLUMNS(*)) FROM t',
  'SELECT price * 2 FROM t',
  'SELECT list(city ORDER BY price) FROM t',
  'SELECT rank() OVER (ORDER BY price) FROM t',
  'SELECT max(price) OVER () FROM t',
  "FROM t WHERE price > '100'",
  'FROM t WHERE price = 100',
  'FROM t WHERE price = $1',
  'FROM t WHERE price = $2',
  "FROM t WHERE price <> '0'",
  "FROM t WHERE price IN ('n/a', '2025-01-31')",
  "FROM t WHERE price IN ['10']",
  "FROM t WHERE price = ANY(['10'])",
  "SELECT CASE price WHEN '10' THEN 1 END FROM t",
  'FROM t WHERE price = coalesce(1200, 0)',
  'FROM t WHERE price = length(city)',
  'FROM t WHERE price = (SELECT max(price) FROM u)',
  "FROM sizes WHERE price = '38.0'",
  'FROM sizes WHERE price = 38',
  'FROM ids ORDER BY price',
  'FROM ids WHERE price > 3',
  "FROM t WHERE price IN ('M', 1.5)",
  'FROM t WHERE price IN [1, 2]',
  "FROM t WHERE price = DATE '2025-01-31'",
  'SELECT sum(price) FROM t',
  'SELECT max(p) FROM (SELECT * RENAME (price AS p) FROM t)',
  'SELECT max(#2) FROM t',
  'SELECT price.max() FROM t',
  'SELECT count(*) AS t FROM t GROUP BY price ORDER BY t.price',
  "FROM t WHERE price BETWEEN 'a' AND 'b'",
  "SELECT city FROM t GROUP BY city HAVING max(price) = 'x'",
  'FROM u WHERE price IN (SELECT price FROM t)',
  'FROM u WHERE EXISTS (FROM t WHERE t.price < u.price)',
  'FROM t JOIN u USING (price)',
  'FROM t JOIN u ON t.price = u.price',
  'WITH w(a, b) AS (FROM t) SELECT max(b) FROM w',
  'SELECT max(b) FROM (FROM t) AS s(a, b)',
  'SELECT price FROM u UNION ALL SELECT price FROM t ORDER BY 1',
])('refuses to compare an unclear column as text: %s', async (text) => {
  await expect(run(text)).rejects.toThrow('price is unclear');
});

it.each([
  'FROM t ORDER BY city',
  "FROM sizes WHERE price = '2025-01-31' OR price IN ('M', '38') OR price = $2",
  "FROM t WHERE price::VARCHAR = '10' OR price = '01/31/2025' OR contains(price, '5') OR left(price, 1) = '1'",
  'FROM t WHERE price = (SELECT max(price) FROM labels)',
  "FROM ids WHERE price = 3 OR price IN (4, $1) OR price = '5'",
  'FROM ids JOIN u USING (price)',
  'FROM t JOIN labels USING (price)',
  'FROM t WHERE price IN (FROM labels)',
  "FROM t WHERE strpos(price, '%') > 0 ORDER BY substr(price, 1, 4), split_part(price, '-', 1)",
  'SELECT price, count(*) AS n FROM t GROUP BY price ORDER BY n',
  'SELECT count(price) AS n FROM t ORDER BY n',
  "FROM t WHERE price <> 'n/a' AND price IS NOT NULL AND price LIKE '1%'",
  'SELECT TRY_CAST(price AS DOUBLE) AS price FROM t ORDER BY price',
  'SELECT max(price) FROM (SELECT * REPLACE (price::DOUBLE AS price) FROM t)',
  'SELECT arg_max(price, city) FROM t',
  'FROM t ORDER BY price::VARCHAR',
  'FROM t, u ORDER BY u.price',
])('lets a statement show, count, seek, cut or cast it: %s', async (text) => {
  await expect(run(text)).resolves.toBeUndefined();
});
