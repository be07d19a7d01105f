import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it } from 'vitest';
import { MemoryConnector, Store } from './index.ts';

it('adds calls, bytes, errors and reads from the cache to the metrics of the process', async () => {
  const store = new Store({ name: 'counted', connector: new MemoryConnector() });
  const { key } = await store.put('a value');
  await store.get(key);
  await store.get(key);
  await store.drop(key);
  await store.get(key).catch(() => undefined);
  const own = (name: Parameters<typeof countsOf>[1]): Record<string, number> =>
    Object.fromEntries(Object.entries(countsOf(shared, name)).filter(([labels]) => labels.startsWith('counted ')));
  expect(own('muster_store_operation_duration_seconds')).toEqual({
    'counted put': 1,
    'counted get': 2,
    'counted drop': 1,
  });
  expect(own('muster_store_errors_total')).toEqual({ 'counted get missing': 1 });
  expect(own('muster_store_cache_reads_total')).toEqual({ 'counted hit': 1, 'counted miss': 2 });
  const { 'counted put': put, 'counted get': got } = own('muster_store_bytes_total');
  expect([put, got]).toEqual([expect.any(Number), put]);
  await store.close();
});
