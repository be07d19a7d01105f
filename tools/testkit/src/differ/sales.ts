/**
 * A sample table for `muster-differ`, with values as databases return them (bigints, decimals, dates, bytes), and the
 * expected results of its queries. Everything is computed from small integers.
 */
import type { Query } from './program.ts';

export interface Sale {
  /** Longer than a number can be. */
  readonly id: string;
  readonly day: Date;
  readonly shop: bigint | null;
  readonly code: Buffer;
  /** A decimal text. */
  readonly price: string | null;
  readonly units: bigint;
}

/** Neighbouring amounts round to the same number. */
const large = 10n ** 20n;

const textOfCents = (cents: bigint): string => `${cents / 100n}.${String(cents % 100n).padStart(2, '0')}`;
const centsOf = (price: string): bigint => BigInt(price.replace('.', ''));
const compare = (a: bigint | number, b: bigint | number): number => Number(a > b) - Number(a < b);

export function salesOf({ rows }: Pick<Query, 'rows'>): Sale[] {
  return rows.map((n, at) => ({
    id: String(large + BigInt(at)),
    day: new Date((n % 3) * 86_400_000),
    shop: n % 5 < 2 ? null : large + BigInt(n % 2),
    code: Buffer.of(n % 4),
    price: n % 7 === 0 ? null : textOfCents((n % 2 === 0 ? large : 0n) + BigInt(n % 11) * 150n),
    units: 2n ** 62n + BigInt(n),
  }));
}

/** By price as the query says, then the latest day first, then by id. */
export function salesOrder({ direction, nulls }: Query): (a: Sale, b: Sale) => number {
  const way = direction === 'desc' ? -1 : 1;
  const ofNull = nulls === undefined ? -way : nulls === 'first' ? -1 : 1;
  const byPrice = (a: string | null, b: string | null): number =>
    a === null || b === null
      ? ofNull * (Number(a === null) - Number(b === null))
      : way * compare(centsOf(a), centsOf(b));
  return (a, b) => byPrice(a.price, b.price) || Number(b.day) - Number(a.day) || compare(BigInt(a.id), BigInt(b.id));
}

/** The groups of the job `salesByDay`, with at least `least` rows, by revenue. */
export function groupsOfSales(query: Query): unknown[] {
  const groups = new Map<string, Sale[]>();
  for (const sale of salesOf(query)) {
    const text = `${Number(sale.day)} ${sale.shop}`;
    groups.set(text, [...(groups.get(text) ?? []), sale]);
  }
  const way = query.direction === 'desc' ? -1 : 1;
  return [...groups.values()]
    .filter(({ length }) => length >= (query.least ?? 0))
    .map((sales) => ({ ...(sales[0] as Sale), sales, cents: centsIn(sales).reduce((a, b) => a + b, 0n) }))
    .sort(
      (a, b) => way * compare(a.cents, b.cents) || Number(a.day) - Number(b.day) || compare(a.shop ?? 0, b.shop ?? 0),
    )
    .slice(0, query.limit)
    .map(({ day, shop, sales, cents }) => ({ key: [day, shop], value: measuresOf(sales, cents) }));
}

function centsIn(sales: readonly Sale[]): bigint[] {
  return sales.flatMap(({ price }) => (price === null ? [] : [centsOf(price)])).sort(compare);
}

function measuresOf(sales: readonly Sale[], cents: bigint): object {
  const prices = centsIn(sales).map(textOfCents);
  const codes = sales.map(({ code }) => code.readUInt8());
  const counts = [...new Set(codes)].sort(compare).map((code) => {
    const count = codes.filter((other) => other === code).length;
    return { value: Buffer.of(code), count, atMost: count };
  });
  return {
    rows: sales.length,
    revenue: prices.length === 0 ? 0 : textOfCents(cents),
    units: sales.reduce((all, { units }) => all + units, 0n),
    dearest: prices.at(-1),
    latest: sales.toReversed().slice(0, 2),
    codes: counts.length,
    usual: counts.sort((a, b) => b.count - a.count).slice(0, 2),
    mean: codes.reduce((a, b) => a + b, 0) / codes.length,
    ends: [Math.min(...codes), Math.max(...codes)],
  };
}
