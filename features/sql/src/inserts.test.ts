import { expect, it } from 'vitest';
import { Insert } from './inserts.ts';
import { sql, Sql } from './statement.ts';

function insertOf(text: string): Insert | undefined {
  const texts = text.split('?');
  return Insert.of(new Sql(texts, [...texts.slice(1).keys()]));
}

const shown = ({ texts, values }: Sql): string => texts.reduce((all, text, at) => all + String(values[at - 1]) + text);

it('Each piece of an insert has whole rows, and the clauses behind them', () => {
  const row = '(DEFAULT, ?, lower(?))';
  const insert = insertOf(`INSERT INTO t (a, b, c) VALUES ${row}, ${row}, ${row} ON CONFLICT DO UPDATE SET a = ?;`);
  expect([...(insert?.pieces(6) ?? [])].map(shown)).toEqual([
    'INSERT INTO t (a, b, c) VALUES (DEFAULT, 0, lower(1)), (DEFAULT, 2, lower(3)) ON CONFLICT DO UPDATE SET a = 6;',
    'INSERT INTO t (a, b, c) VALUES (DEFAULT, 4, lower(5)) ON CONFLICT DO UPDATE SET a = 6;',
  ]);
  expect(insert?.withSelect([])).toBeUndefined();
});

it('Rows of bare values can be replaced by a SELECT', () => {
  const insert = insertOf('insert into t values(?,?),(?,?) returning a + ?');
  expect(insert?.columns()).toEqual([
    [0, 2],
    [1, 3],
  ]);
  expect(shown(insert?.withSelect([sql`x`, sql`y`]) as Sql)).toMatch(/^insert into t +SELECT x, y +returning a \+ 4$/);
});

it.each([
  'INSERT INTO t VALUES (?), (?), (7)',
  'INSERT INTO t VALUES (7), (?), (?)',
  'INSERT INTO t VALUES (?, ?), (?, ?), (?, DEFAULT), (?, ?)',
  'INSERT INTO t VALUES (?), (?); DELETE FROM t',
  'INSERT INTO t VALUES (?), (?) LIMIT 1',
  'INSERT INTO t SELECT max(a) FROM (VALUES (?), (?)) AS v(a)',
  'DELETE FROM t; INSERT INTO t VALUES (?), (?)',
])('The statement %s stays whole', (text) => {
  expect(insertOf(text)).toBeUndefined();
});
