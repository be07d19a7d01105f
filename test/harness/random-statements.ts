// Random tables, and random statements over them whose answers do not depend on the order of the rows.
import { LongRun } from '@muster/rexi/testing';

/** All tables and subqueries have these columns. `a` and `b` are sharded by k, `c` by nothing; `w` and `v` are whole. */
export const columns = 'k INTEGER, n INTEGER, s VARCHAR(9), d DECIMAL(9, 2)';
export const tableNames = ['a', 'b', 'c', 'w', 'v'];

export type Cells = [k: number | null, n: number | null, s: string | null, d: string | null];

export class Dice {
  readonly #life: LongRun;

  constructor(seed: number) {
    this.#life = new LongRun(seed);
  }

  below(count: number): number {
    return this.#life.int(count);
  }

  pick<Item>(...items: Item[]): Item {
    return items[this.below(items.length)] as Item;
  }

  /** Runs one of the functions. */
  either(...makers: (() => string)[]): string {
    return this.pick(...makers)();
  }

  /** The text in one of `odds` cases. */
  maybe(odds: number, make: () => string): string {
    return this.below(odds) === 0 ? make() : '';
  }
}

export function randomRows(dice: Dice, table: string): Cells[] {
  const orNull = <Value>(value: Value): Value | null => (dice.below(7) === 0 ? null : value);
  return Array.from({ length: { a: 40, b: 30, c: 3 }[table] ?? 8 }, () => [
    table === 'a' ? dice.below(12) : orNull(dice.below(14)),
    orNull(dice.below(9) - 2),
    orNull(dice.pick('', 'a', 'A', 'b', 'ab', 'é', '3')),
    orNull((dice.below(2_000) / 100 - 5).toFixed(2)),
  ]);
}

export class RandomStatement {
  readonly text: string;
  readonly values: unknown[] = [];
  readonly isOrdered: boolean;
  readonly #dice: Dice;
  readonly #named: string[] = [];
  #aliases = 0;

  constructor(dice: Dice) {
    this.#dice = dice;
    const entries = [];
    for (const name of [dice.pick('one', 'a', 'w'), dice.pick('two', 'b')].slice(0, dice.pick(0, 0, 0, 1, 2))) {
      entries.push(`${name} AS (${this.#query(1)})`);
      this.#named.push(name, name);
    }
    const order = dice.maybe(2, () => this.#order());
    this.isOrdered = order !== '';
    const text = `${entries.length > 0 ? `WITH ${entries.join(', ')} ` : ''}${this.#select(2, true)}${order}`;
    this.text = text.replaceAll(/\?(\d)/g, (_, digit) => `$${this.values.push(Number(digit))}`);
  }

  /** It has all four columns, so only equal rows can tie. */
  #order(): string {
    const dice = this.#dice;
    const terms = [1, 2, 3, 4].map((at) => ({ at, place: dice.below(100) })).sort((x, y) => x.place - y.place);
    const way = (): string => dice.pick('', ' DESC', ' NULLS FIRST', ' DESC NULLS LAST');
    const order =
      dice.maybe(6, () => 'ALL') || terms.map(({ at }) => `${dice.pick(`${at}`, 'knsd'[at - 1])}${way()}`).join(', ');
    return ` ORDER BY ${order}${dice.pick('', ' LIMIT 3', ' LIMIT ?5 OFFSET 2', ' OFFSET 1', ' LIMIT 0')}`;
  }

  #query(depth: number): string {
    const dice = this.#dice;
    const select = (): string => this.#select(depth);
    const operator = dice.pick('UNION ALL', 'UNION ALL', 'UNION', 'EXCEPT', 'INTERSECT');
    return dice.either(
      select,
      select,
      select,
      () => select() + this.#order(),
      () => `${select()} ${operator} ${select()}`,
    );
  }

  #source(depth: number): readonly [sql: string, alias: string] {
    const alias = `t${(this.#aliases += 1)}`;
    const isNested = depth > 0 && this.#dice.below(4) === 0;
    const from = isNested
      ? `(${this.#query(depth - 1)})`
      : this.#dice.pick(...tableNames, 'a', 'a', 'b', ...this.#named);
    return [`${from} AS ${alias}`, alias];
  }

  #from(depth: number): { from: string; aliases: string[]; links: string[] } {
    const dice = this.#dice;
    let [from, first] = this.#source(depth);
    const [aliases, links] = [[first], [] as string[]];
    for (let joins = dice.pick(0, 0, 1, 1, 2); joins > 0; joins -= 1) {
      const [source, alias] = this.#source(depth);
      const kind = dice.pick(
        ',',
        'JOIN',
        'JOIN',
        'LEFT JOIN',
        'LEFT JOIN',
        'RIGHT JOIN',
        'FULL JOIN',
        'SEMI JOIN',
        'ANTI JOIN',
      );
      const link = `${alias}.${dice.pick('k', 'k', 'k', 'n')} = ${dice.pick(...aliases)}.${dice.pick('k', 'k', 'k', 'n')}`;
      const more = dice.maybe(3, () => ` AND ${this.#condition([dice.pick(alias, ...aliases)], 0)}`);
      const isUsing = aliases.length === 1 && dice.below(6) === 0;
      if (kind === ',') links.push(link);
      from +=
        kind === ',' ? ` CROSS JOIN ${source}` : ` ${kind} ${source} ${isUsing ? 'USING (k)' : `ON ${link}${more}`}`;
      if (!/SEMI|ANTI/.test(kind)) aliases.push(alias);
    }
    return { from, aliases, links };
  }

  #column(aliases: readonly string[], name: string): string {
    return aliases.length === 1 && this.#dice.below(2) === 0 ? name : `${this.#dice.pick(...aliases)}.${name}`;
  }

  #condition(aliases: readonly string[], depth: number): string {
    const dice = this.#dice;
    const [number, of] = [
      () => `${dice.pick(...aliases)}.${dice.pick('k', 'k', 'n')}`,
      (name: string) => `${dice.pick(...aliases)}.${name}`,
    ];
    const nested = (test: (from: string, alias: string, where: string) => string) => (): string => {
      const [from, alias] = this.#source(depth - 1);
      const link = dice.pick(
        `${alias}.k = ${of('k')}`,
        `${alias}.k = ${of('k')}`,
        `${alias}.n = ${number()}`,
        'true',
        'true',
      );
      return test(from, alias, `WHERE ${link}${dice.maybe(2, () => ` AND ${this.#condition([alias], depth - 1)}`)}`);
    };
    const not = dice.pick('', 'NOT ');
    const subqueries = [
      nested((from, _, where) => `${not}EXISTS (SELECT * FROM ${from} ${where})`),
      nested((from, alias, where) => `${number()} ${not}IN (SELECT ${alias}.k FROM ${from} ${where})`),
      nested(
        (from, alias, where) =>
          `${number()} ${not}IN (SELECT ${alias}.k FROM ${from} ${where} GROUP BY 1 HAVING count(*) > 1)`,
      ),
      nested(
        (from, alias, where) =>
          `${number()} < (SELECT ${dice.pick('max', 'avg', 'count')}(${alias}.n) FROM ${from} ${where})`,
      ),
    ];
    return dice.either(
      () => `${number()} ${dice.pick('=', '<', '>=', '<>')} ${dice.pick('', '?')}${dice.below(9)}`,
      () => `${number()} ${not}IN (${dice.below(12)}, ${dice.pick('3', '?7', 'NULL')})`,
      () => `${of(dice.pick('k', 'n', 's'))} IS ${not}NULL`,
      () => `${of('s')} ${dice.pick("= 'a'", "> 'B'", "LIKE 'a%'")}`,
      () => `${of('d')} BETWEEN -1.5 AND ${dice.below(12)}`,
      () => `coalesce(${number()}, 0) ${dice.pick('<', 'IS NOT DISTINCT FROM')} ${number()}`,
      () => `(${this.#condition(aliases, depth)} OR ${this.#condition(aliases, 0)})`,
      ...(depth > 0 ? subqueries : []),
    );
  }

  #select(depth: number, isOutermost = false): string {
    const dice = this.#dice;
    const { from, aliases, links } = this.#from(depth);
    const conditions = [
      ...links,
      ...Array.from({ length: dice.pick(0, 1, 1, 2) }, () => this.#condition(aliases, depth)),
    ];
    const rest = `FROM ${from}${conditions.length > 0 ? ` WHERE ${conditions.join(' AND ')}` : ''}`;
    const of = (name: string): string => this.#column(aliases, name);
    const distinct = dice.maybe(6, () => 'DISTINCT ');
    const key = dice.pick(of('k'), of('k'), of('k'), of('n'), `${of('k')} % 3`);
    if (dice.below(2) === 0) {
      const n = dice.pick(
        of('n'),
        of('k'),
        `${of('n')} + 1`,
        `count(*) OVER (PARTITION BY ${dice.pick(...aliases)}.${dice.pick('k', 's')})`,
        `(${this.#condition(aliases, depth)})::INTEGER`,
      );
      const star = aliases.length === 1 ? dice.maybe(3, () => '*') : '';
      return `SELECT ${distinct}${star || `${key} AS k, ${n} AS n, ${of('s')} AS s, ${of('d')} AS d`} ${rest}`;
    }
    const filter = (): string => dice.maybe(5, () => ` FILTER (${this.#condition(aliases, 0)})`);
    // Rows that tie have the same n, and a row whose n is null may win.
    const winner = (table: string): string =>
      `${dice.pick('arg_max', 'arg_min', 'max_by', 'arg_min_null')}(${table}n, coalesce(${table}n, 2.5) * 100 + ${table}k)`;
    const integer = (): string =>
      dice.pick(
        'count(*)',
        `count(${of('s')})`,
        `count(DISTINCT ${of(dice.pick('k', 's'))})`,
        `sum(${of('n')})`,
        `sum(DISTINCT ${of('n')})`,
        `max(${of('k')})`,
        `count_if(${of('n')} > 1)`,
        dice.pick(
          `approx_count_distinct(${of('s')})`,
          `any_value(${of('n')} * 0)`,
          `bit_xor(${of('k')})`,
          winner(aliases.length === 1 ? '' : `${dice.pick(...aliases)}.`),
        ),
      ) + filter();
    // Doubles stay out of subqueries, where their last digits could decide a comparison.
    const plain = `${dice.pick('sum', 'min', ...(isOutermost ? ['avg', 'avg', 'median'] : []))}(${of('d')})${filter()}`;
    const spread = dice.pick(
      `${dice.pick('stddev', 'var_pop', 'sem')}(${dice.pick('', 'DISTINCT ')}${of('d')})`,
      `${dice.pick('covar_samp', 'regr_sxy', 'regr_avgx')}(${of('d')}, ${of('n')})`,
    );
    // The odd summand keeps it from lying halfway between two roundings.
    const decimal = dice.below(4) === 0 ? `round(${spread}${filter()} + 0.00000123, 4)::DECIMAL(18, 4)` : plain;
    const text = of('s');
    const [k, s, groups] = dice.pick(
      [`min(${key})`, `max(${text})`, ''],
      [key, `min(${text})`, ` GROUP BY ${dice.pick('1', key, 'ALL')}`],
      [key, `min(${text})`, ` GROUP BY ${key}`],
      [key, text, ` GROUP BY ${dice.pick('1, 3', 'ALL', `ROLLUP (${key}, ${text})`, `CUBE (${key}, ${text})`)}`],
    );
    const having = dice.maybe(3, () => ` HAVING ${integer()} > ${dice.below(4)}`);
    return `SELECT ${distinct}${k} AS k, ${integer()} AS n, ${s} AS s, ${decimal} AS d ${rest}${groups}${having}`;
  }
}
