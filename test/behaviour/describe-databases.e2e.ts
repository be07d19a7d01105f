import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { lacksPostgres } from '@muster/rigs/postgres';
import { describeTables, explain, query, sql } from 'muster/sql';
import { expect, it, onTestFinished } from 'vitest';
import { Shop } from '../harness/shop.ts';
import { lacksSqlite } from '../harness/sqlite.ts';

for (const [kind, lacks] of Object.entries({ postgres: lacksPostgres, sqlite: lacksSqlite }))
  it.skipIf(lacks())(`Tables in ${kind} are described, and their statements are explained and written`, async () => {
    const shop = new Shop(['n1']);
    onTestFinished(() => shop.close());
    await shop.open(kind);
    const [sharded, whole] = await describeTables(shop.cluster, { only: ['a', 'w'] });
    expect(sharded).toMatchObject({ format: kind, fileCount: 0 });
    expect(sharded?.columns.map(({ name }) => name)).toEqual(['k', 'n', 's', 'd']);
    expect(whole?.bytes).toBeGreaterThan(0);
    expect(sharded?.bytes).toBeGreaterThan(whole?.bytes ?? 0);
    const statement = sql`SELECT count(*) AS n FROM a WHERE k = ${1}`;
    expect((await explain(shop.cluster, statement)).queries.map(({ asks }) => asks?.length)).toEqual([1]);
    const path = join(shop.lab.dir, 'a.csv');
    await query(shop.cluster, statement).writeTo(path);
    const expected = await shop.one.runAndReadAll('SELECT count(*) FROM a WHERE k = 1');
    expect(readFileSync(path, 'utf8')).toBe(`n\n${String(expected.value(0, 0))}\n`);
  });
