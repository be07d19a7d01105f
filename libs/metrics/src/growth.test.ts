import { expect, it } from 'vitest';
import { addGrowth, GrowthReport, Registry } from './index.ts';
import { countsOf } from './testing/index.ts';

it('What a process has counted is added to another one, once', () => {
  const [there, here] = [new Registry(), new Registry()];
  const report = new GrowthReport(there);
  const entries = there.counter('muster_log_entries_total').of('redis');
  const appends = there.histogram('muster_log_append_duration_seconds').of('redis');
  const tell = (): void => {
    const said = report.next();
    if (said !== undefined) addGrowth(here, said);
  };
  entries.add(3);
  appends.observe(20);
  tell();
  expect(report.next()).toBeUndefined();
  entries.add(2);
  appends.observe(2_000);
  tell();
  here.counter('muster_log_entries_total').of('redis').add(10);
  expect(countsOf(here, 'muster_log_entries_total')).toEqual({ redis: 15 });
  expect(countsOf(here, 'muster_log_append_duration_seconds')).toEqual({ redis: 2 });
  expect(here.histogram('muster_log_append_duration_seconds').of('redis').value).toEqual(appends.value);
});

it('The gauges of a process are shown as it has told them last, and together with those of others', () => {
  const [there, here] = [new Registry(), new Registry()];
  const [one, other] = [{}, {}];
  const rows = new Map([['ready', 3]]);
  there.observed('muster_batch_rows', () =>
    [...rows].map(([state, count]) => ['corpus', 'main', 'read', state, count]),
  );
  const report = new GrowthReport(there);
  const tell = (from: object): void => addGrowth(here, report.next() ?? 'nothing new', from);
  const shown = (): unknown => countsOf(here, 'muster_batch_rows');
  tell(one);
  expect(report.next()).toBeUndefined();
  addGrowth(here, JSON.stringify([['muster_batch_rows', ['corpus', 'main', 'read', 'ready'], 4]]), other);
  expect(shown()).toEqual({ 'corpus main read ready': 7 });
  rows.delete('ready');
  rows.set('done', 2);
  tell(one);
  expect(shown()).toEqual({ 'corpus main read ready': 4, 'corpus main read done': 2 });
  here.reported(other, []);
  rows.clear();
  tell(one);
  expect(shown()).toEqual({});
});

it('Many series take several reports', () => {
  const [there, here] = [new Registry(), new Registry()];
  const report = new GrowthReport(there);
  const errors = there.counter('muster_store_errors_total');
  for (let n = 0; n < 1_100; n += 1) errors.of(`store-${n % 100}`, 'get', `code-${Math.floor(n / 100)}`).add();
  const reports = Array.from({ length: 4 }, () => report.next());
  expect(reports.map((said) => said !== undefined)).toEqual([true, true, true, false]);
  for (const said of reports) addGrowth(here, said ?? '');
  expect(countsOf(here, 'muster_store_errors_total')).toEqual(countsOf(there, 'muster_store_errors_total'));
});

const counts = Array.from({ length: 17 }, () => 1);
it.each([
  ['no JSON', '{'],
  ['no list', '{}'],
  ['nothing about a metric', '[null, 1, []]'],
  ['a metric of the node', '[["muster_kills_total", ["lease"], 1]]'],
  ['a property of every object', '[["constructor", [], 1]]'],
  ['too few labels', '[["muster_log_errors_total", ["redis"], 1]]'],
  ['a long label', JSON.stringify([['muster_log_entries_total', ['x'.repeat(257)], 1]])],
  ['a label that is no text', '[["muster_log_entries_total", [{}], 1]]'],
  ['a gauge below 0', '[["muster_batch_rows", ["corpus", "main", "read", "ready"], -1]]'],
  ['a counter that shrinks', '[["muster_log_entries_total", ["redis"], -1]]'],
  ['a number in place of observations', '[["muster_log_append_duration_seconds", ["redis"], 1]]'],
  ['missing buckets', '[["muster_log_append_duration_seconds", ["redis"], {"counts": [1], "sum": 1}]]'],
  ['too many characters', JSON.stringify([['muster_log_entries_total', ['redis'], 1]]).padEnd(2 ** 18 + 1)],
  ['a negative sum', JSON.stringify([['muster_log_append_duration_seconds', ['redis'], { counts, sum: -1 }]])],
])('ignores a report with %s', (_what, report) => {
  const registry = new Registry();
  addGrowth(registry, report);
  expect(registry.collect()).toEqual([]);
});
