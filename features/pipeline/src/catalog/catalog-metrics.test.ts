import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it } from 'vitest';
import { hideCatalog, showCatalog } from './catalog-metrics.ts';
import { Catalog } from './catalog.ts';

it('The metrics of a process say how far each stage of its catalogs is, until they end', () => {
  const catalog = new Catalog();
  const columns = [{ name: 'text', type: 'string', width: 0 }] as const;
  const minuteAgo = Date.now() - 60_000;
  const claim = { op: 'claim', partition: 'main', task: 'read', columns: ['text'], lease: 1e6 } as const;
  catalog.apply({
    at: minuteAgo,
    ops: [
      { op: 'begin', partition: 'main', count: 5, columns, blocks: 1, bytes: 10, lease: 1_000 },
      { op: 'publish', put: 1, blocks: [{ columns: ['text'], start: 0, count: 5, bytes: 10 }] },
      { ...claim, count: 2 },
      { op: 'ack', claim: 2 },
      { ...claim, count: 1 },
      { op: 'hold', ms: 0, saved: 'monday' },
    ],
  });
  showCatalog('corpus', catalog);
  expect(countsOf(shared, 'muster_batch_rows')).toEqual({
    'corpus main read ready': 2,
    'corpus main read claimed': 1,
    'corpus main read done': 2,
  });
  expect(Math.round((countsOf(shared, 'muster_batch_checkpoint_age_seconds')['corpus'] ?? 0) / 10)).toBe(6);
  expect(countsOf(shared, 'muster_batch_rows_left')).toEqual({ 'corpus main': 2 });
  const { 'corpus main read': waited = 0 } = countsOf(shared, 'muster_batch_oldest_row_seconds');
  expect(Math.round(waited / 10)).toBe(6);
  hideCatalog(catalog);
  expect(countsOf(shared, 'muster_batch_rows')).toEqual({});
});
