import type { JobContext } from '@muster/worker/jobs';
import { expect, it } from 'vitest';
import { checkRows, formsIn } from './forms.ts';
import { sql } from './statement.ts';

it.each([
  ['SELECT k FROM t GROUP BY k HAVING count(*) > 2', 'HAVING'],
  ['SELECT count(DISTINCT k) FROM t', 'DISTINCT'],
  ['SELECT AVG (k) FROM t', 'avg()'],
  ['SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY k) FROM t', 'percentile_cont()'],
  ['SELECT k FROM t ORDER BY k LIMIT ?', 'LIMIT'],
  ['SELECT k FROM t FETCH FIRST ROW ONLY', 'LIMIT'],
  ['CREATE TEMP TABLE u AS SELECT DISTINCT k FROM t', 'DISTINCT'],
  ['SELECT k FROM t OFFSET 5', 'OFFSET'],
  ['SELECT rank() OVER (ORDER BY k) FROM t', 'a window function'],
  ['SELECT sum(k) OVER w FROM t WINDOW w AS ()', 'a window function'],
  ['SELECT k FROM t WHERE k IN (/* all */ SELECT k FROM u)', 'a subquery'],
  ['SELECT k FROM t WHERE k IN (SELECT k FROM json_each(?), u)', 'a subquery'],
  ['SELECT k FROM t WHERE k IN (SELECT k FROM json_each(?) j JOIN u ON k = value)', 'a subquery'],
  ['SELECT k FROM t WHERE k IN (SELECT value FROM json_each((SELECT ks FROM u)))', 'a subquery'],
  ['SELECT k FROM t WHERE k IN (SELECT value FROM json_each(?) WHERE value IN (SELECT k FROM u))', 'a subquery'],
  ['SELECT k FROM t WHERE k IN (SELECT value FROM json_each(?) WHERE key > 0 UNION ALL SELECT k FROM u)', 'a subquery'],
  ['SELECT k FROM (SELECT value AS k FROM json_each(?)) LEFT JOIN t USING (k)', 'a subquery'],
  ['SELECT k FROM t UNION SELECT k FROM u', 'UNION'],
  ['(SELECT k FROM t) UNION (SELECT k FROM u)', 'a subquery'],
  ['SELECT k FROM t EXCEPT SELECT k FROM u', 'EXCEPT'],
  [`SELECT "it's" FROM t LIMIT 1 -- it's all`, 'LIMIT'],
])('The statement %s has a form that shards cannot share', (text, form) => {
  expect(formsIn(sql.raw(text))).toEqual([form]);
});

it.each([
  'SELECT k, count(*), sum(n), min(n) FROM t JOIN u USING (k) GROUP BY k ORDER BY k',
  'CREATE OR REPLACE VIEW v AS WITH x AS (SELECT k FROM t) SELECT k FROM x',
  'SELECT avg, "having", t.limit, \'(SELECT DISTINCT\' FROM t -- LIMIT 1',
  'SELECT k FROM t WHERE k IS NOT DISTINCT FROM n UNION ALL SELECT extract(year FROM made) FROM u',
  'SELECT k FROM t WHERE k IN (SELECT value FROM json_each(?))',
  'SELECT k FROM t WHERE k NOT IN (SELECT unnest(?::int[]))',
  'SELECT k FROM t WHERE k = ANY(SELECT id FROM unnest(?::int[]) AS ids(id))',
  'SELECT k FROM t WHERE EXISTS (SELECT 1 FROM json_each(t.tags) WHERE lower(value) = ?)',
])('The statement %s has no such form', (text) => {
  expect(formsIn(sql.raw(text))).toEqual([]);
});

const selecting = (text: string, overShards: boolean) => () => checkRows({ overShards } as JobContext, sql.raw(text));

it.each([
  'SELECT k FROM t GROUP BY k',
  'SELECT sum(n) * 1.0 / COUNT (*) FROM t',
  'SELECT max(coalesce(n, 0)), 1 FROM t',
  "SELECT string_agg(k, ',') FROM t",
])('The rows of %s are refused, and only over several shards', (text) => {
  expect(selecting(text, true)).toThrow(/db\.groups.*perShard: true/);
  expect(selecting(text, false)).not.toThrow();
});

it.each(['SELECT max(abs(n), 0), checksum(k), "count", total FROM t', "SELECT 'sum(n)' FROM t -- GROUP BY k"])(
  'The rows of %s add up',
  (text) => {
    expect(selecting(text, true)).not.toThrow();
  },
);
