import { expect, it } from 'vitest';
import { readOptions } from '../options.ts';
import { readCities } from './cities.ts';
import { checkRows, oneOfEachShape } from './shapes.ts';

it('finds more than 128 sets of fields among the cities', { timeout: 60_000 }, async () => {
  const { rows } = await readCities(readOptions([]));
  expect(oneOfEachShape(rows).length).toBeGreaterThan(128);
});

it('rejects a row that came back with a field less, or with the fields of another', () => {
  const data = {
    key: 'id',
    rows: [
      { id: 1, a: 2 },
      { id: 2, b: 2 },
    ],
  };
  expect(() => checkRows(data, data.rows.toReversed())).not.toThrow();
  expect(() => checkRows(data, [{ id: 1 }])).toThrow('never sent: {"id":1}');
  expect(() => checkRows(data, [{ id: 1, b: 2 }])).toThrow('never sent');
});
