import { BatchClient, memoryCatalog } from '@muster/pipeline';
import { expect, it } from 'vitest';
import { asideLines, batchLines } from './lines.ts';

it('A catalog without rows is no error, but its name may be wrong', () => {
  expect(batchLines({ partitions: {}, puts: 0, garbage: 0 })).toEqual([expect.stringContaining('check its name')]);
});

it('A pipeline is shown with a line for each task, and with rows that nobody removes', async () => {
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await batches.open({ attempts: 1 });
  await batches.put({ text: ['a', 'b', 'c', 'd'] });
  const claim = await batches.claim(['text'], 3, { task: 'count' });
  await claim?.ack([0]);
  await claim?.nack('unreadable', [1]);
  await batches.checkpoint({ kind: 'memory' }, 'monday');
  expect(
    batchLines(await batches.status()).map((line) => line.replace(/\d+m?s$/, '0ms').replace(/ +(LAG|0ms)$/, '  $1')),
  ).toEqual([
    'PARTITION  TASK   READY  CLAIMED  DONE  ASIDE  LAG',
    'main       count      1        1     1      1  0ms',
    '',
    expect.stringMatching(
      /^main: 4 rows, \d+ bytes, 0 rows being written, 1 done by all tasks and not removed$/,
    ) as string,
    '0 unfinished puts, 0 objects to delete',
    expect.stringMatching(/^last checkpoint: monday, \d+ms ago$/) as string,
  ]);
});

it('More rows that are set aside than a call has arguments are all listed', () => {
  const rows = Array.from({ length: 150_000 }, (_, row) => ({ row, attempts: 5, reason: 'bad' }));
  expect(asideLines(rows).length).toBe(150_001);
});
