import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it } from 'vitest';
import { openLogs } from './index.ts';

it('opens a store by its kind, and names the kinds if there is none', async () => {
  const store = await openLogs({ kind: 'memory', name: 'mine' });
  expect([store.name, store.reach]).toEqual(['mine', 'process']);
  await store.close();
  await expect(openLogs({ kind: 'kafka' })).rejects.toThrow('"kafka"; there are memory, lmdb, nats, postgres, redis');
  await expect(openLogs({ kind: 'lmdb' })).rejects.toThrow('The lmdb logs need directory: a non-empty string');
  await expect(openLogs({ kind: 'redis', adress: 'x' })).rejects.toMatchObject({ code: 'bad_options' });
});

it('adds entries, writes and failed writes to the metrics of the process', async () => {
  const store = await openLogs({ kind: 'memory', name: 'counted' });
  const log = store.open('orders');
  const [first, second] = [Buffer.from('first'), Buffer.from('second')];
  await Promise.all([log.append([first]), log.append([second, second])]);
  await expect(log.append([first], { after: 1 })).rejects.toMatchObject({ code: 'conflict' });
  expect(countsOf(shared, 'muster_log_entries_total')).toMatchObject({ counted: 3 });
  expect(countsOf(shared, 'muster_log_append_duration_seconds')).toMatchObject({ counted: 1 });
  expect(countsOf(shared, 'muster_log_errors_total')).toMatchObject({ 'counted conflict': 1 });
  await store.close();
});
