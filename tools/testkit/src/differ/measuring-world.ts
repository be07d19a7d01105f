// Extends the plain JavaScript model of `muster-differ` with the expected results of its grouping and paging jobs.
import type { Measured, Queried } from './jobs.ts';
import { PlainRows } from './plain-rows.ts';
import { PlainWorld, type PlainOptions } from './plain-world.ts';
import { groupsOfSales, salesOf, salesOrder } from './sales.ts';
import type { Rows } from './world.ts';

interface Sum {
  readonly key: readonly number[];
  readonly value: { rows: number; sum: number; least: number | undefined; most: number | undefined };
}

/** A plain world that also computes the groups of the tester's jobs, and the pages of its sales, with all rows in one place. */
export class MeasuringWorld extends PlainWorld {
  /** The position in the sales is the number of rows before it. */
  override merge(name: string, args: unknown, options: PlainOptions & { readonly startAfter?: string } = {}): Rows {
    if (name !== 'sales') return super.merge(name, args, options);
    const { query } = args as Queried;
    const from = Number(options.startAfter ?? 0);
    const page = salesOf(query).sort(salesOrder(query)).slice(from).slice(0, options.limit);
    async function* rows(): AsyncGenerator<unknown> {
      yield* page;
    }
    const bookmark = String(from + page.length);
    return Object.assign(new PlainRows(rows(), {}), { bookmark, pageToken: () => bookmark });
  }

  override async reduce(
    name: string,
    args: unknown,
    { groupLevel = 2 }: PlainOptions & { readonly groupLevel?: number } = {},
  ): Promise<unknown> {
    if (name === 'salesByDay') return groupsOfSales((args as Queried).query);
    const { numbers, groups } = args as Measured;
    const sums = new Map<string, Sum>();
    for (const [at, n] of numbers.entries()) {
      const group = at % groups;
      const key = [group % 2, group].slice(0, groupLevel);
      const nothing: Sum = { key, value: { rows: 0, sum: 0, least: undefined, most: undefined } };
      const { value } = sums.get(String(key)) ?? nothing;
      value.rows += 1;
      sums.set(String(key), { key, value });
      if (n === null) continue;
      value.sum += n;
      value.least = Math.min(value.least ?? n, n);
      value.most = Math.max(value.most ?? n, n);
    }
    return [...sums.values()].toSorted(({ key: [a = 0, b = 0] }, { key: [c = 0, d = 0] }) => a - c || b - d);
  }
}
