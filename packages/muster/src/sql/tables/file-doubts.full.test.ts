import * as api from '@duckdb/node-api';
import { afterAll, expect, it } from 'vitest';
import { Session } from './engine.ts';
import { checkDoubts } from './file-doubts.ts';
import { check } from './guard.ts';

const instance = await api.DuckDBInstance.create(':memory:', { threads: '1' });
const session = new Session(api, await instance.connect());
afterAll(() => {
  session.handle.closeSync();
  instance.closeSync();
});

const tables = new Map([
  ['t', [{ name: 'city' }, { name: 'price', doubt: 'price is unclear' }]],
  ['u', [{ name: 'price' }]],
]);

async function run(text: string): Promise<void> {
  checkDoubts(check(await session.parse(text), [...tables.keys()]), tables, []);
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
  "FROM t WHERE price = '100'",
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
  'SELECT price, count(*) AS n FROM t GROUP BY price ORDER BY n',
  'SELECT count(price) AS n FROM t ORDER BY n',
  "FROM t WHERE price <> 'n/a' AND price IS NOT NULL AND price LIKE '1%'",
  'SELECT TRY_CAST(price AS DOUBLE) AS price FROM t ORDER BY price',
  'SELECT max(price) FROM (SELECT * REPLACE (price::DOUBLE AS price) FROM t)',
  'SELECT arg_max(price, city) FROM t',
  'FROM t ORDER BY price::VARCHAR',
  'FROM t, u ORDER BY u.price',
])('lets a statement show, count or cast it: %s', async (text) => {
  await expect(run(text)).resolves.toBeUndefined();
});
