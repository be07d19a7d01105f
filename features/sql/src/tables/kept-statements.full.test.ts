import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JobContext } from '@muster/worker/jobs';
import { afterAll, describe, expect, it } from 'vitest';
import { Engine } from './engine.ts';
import { KeptStatements } from './kept-statements.ts';

const engine = await Engine.open({ tmpDir: join(tmpdir(), 'muster-kept') } as JobContext, {}, {});
const session = await engine.connect();
const statements = new KeptStatements(engine);
await session.run('CREATE TABLE t AS SELECT i::INTEGER AS i FROM range(300000) AS numbers (i)');
afterAll(() => {
  statements.close();
  session[Symbol.dispose]();
  engine.close();
});

async function rowsOf(text: string, ...values: unknown[]): Promise<unknown[][]> {
  using run = await statements.take({ text, values }, new AbortController().signal);
  const rows = await (await run.stream()).getRows();
  run.keep();
  return rows;
}

describe('a kept statement', () => {
  it('gives what a fresh one gives for values of other types', async () => {
    const text = 'SELECT i + $1, typeof($1) FROM t WHERE i = $2';
    for (const values of [
      [1, 2],
      [0.5, 3],
      [2 ** 40, '4'],
      [null, 5],
      [1, 2.5],
    ])
      expect(await rowsOf(text, ...values)).toEqual(await (await session.run(text, values)).getRows());
  });

  it('reads the clock each time', async () => {
    const text = 'SELECT epoch_us(now()) FROM t LIMIT 1';
    expect(await rowsOf(text)).not.toEqual(await rowsOf(text));
  });

  it('holds none of the memory that its run has used', async () => {
    const used = (): Promise<number> => session.value('SELECT sum(memory_usage_bytes)::DOUBLE FROM duckdb_memory()');
    const before = await used();
    await rowsOf('SELECT count(DISTINCT a.i) FROM t AS a JOIN t AS b ON a.i = b.i * 2');
    expect((await used()) - before).toBeLessThan(2 ** 20);
  });

  it('runs again after a result that was not read to its end', async () => {
    {
      using run = await statements.take({ text: 'FROM t', values: [] }, new AbortController().signal);
      await (await run.stream()).fetchChunk();
    }
    expect(await rowsOf('FROM t')).toHaveLength(300_000);
  });

  it('closes its connection when many others have run since', async () => {
    for (let at = 0; at < 40; at++) await rowsOf(`SELECT ${at}`);
    expect(await session.value('SELECT count::INTEGER FROM duckdb_connection_count()')).toBe(33);
  });
});
