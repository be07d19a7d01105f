import type { ClusterError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { RowStream } from './row-stream.ts';

/** Reads to the end, with a pause after each row. Returns the rows and how the stream ended. */
async function slowly(
  stream: RowStream<unknown>,
  pause: () => Promise<void>,
): Promise<{ rows: unknown[]; code: string | undefined }> {
  const rows: unknown[] = [];
  try {
    for await (const row of stream) {
      rows.push(row);
      await pause();
    }
    return { rows, code: undefined };
  } catch (error) {
    return { rows, code: (error as ClusterError).code };
  }
}

describe('Rows that arrived before their job failed', () => {
  it('are delivered before the error, however late they are read', async () => {
    const { world, cluster } = await up(['w1']);
    const read = slowly(cluster.stream('breaks'), () => world.clock.pass(500));
    expect(await world.run(read)).toEqual({ rows: [1, 2, 3], code: 'job_failed' });
    await world.run(cluster.close());
  });

  it.each([{}, { merge: {} }])('are delivered together with the other parts (%j)', async (options) => {
    const { world, cluster } = await up(['w1', 'w2']);
    const stream = cluster.scatter('breaks', undefined, { over: 'nodes', partial: true, ...options });
    const read = slowly(stream, () => world.clock.pass(500));
    const { rows, code } = await world.run(read);
    expect([(rows as number[]).toSorted((a, b) => a - b), code]).toEqual([[1, 1, 2, 2, 3, 3], undefined]);
    expect(stream.missing.map(({ error }) => error.code)).toEqual(['job_failed', 'job_failed']);
    await world.run(cluster.close());
  });

  it('do not delay the end of a cancelled request', async () => {
    const { world, cluster } = await up(['w1']);
    const stop = new AbortController();
    const read = slowly(cluster.stream('breaks', undefined, { signal: stop.signal }), async () => stop.abort());
    expect(await world.run(read)).toEqual({ rows: [1], code: 'cancelled' });
    await world.run(cluster.close());
  });
});
