import { MemoryConnector } from '@muster/store';
import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it } from 'vitest';
import { BatchClient, memoryCatalog } from './index.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

it('adds rows that were put, claimed and given back as failed to the metrics of the process', async () => {
  const storage = connectorBlocks(new MemoryConnector());
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage, partition: 'counted' });
  await batches.put({ text: ['one', 'two', 'three'] });
  const claim = await batches.claim(['text'], 2, { task: 'read' });
  const [first = 0] = claim ?? [];
  await claim?.nack('unreadable', [first]);
  await claim?.ack();
  expect(countsOf(shared, 'muster_batch_rows_put_total')).toMatchObject({ counted: 3 });
  expect(countsOf(shared, 'muster_batch_rows_claimed_total')).toMatchObject({ 'counted read': 2 });
  expect(countsOf(shared, 'muster_batch_rows_failed_total')).toMatchObject({ 'counted read': 1 });
  await batches.close();
});
