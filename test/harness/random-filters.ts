// Awkward values of each type, and random conditions and expressions over them, for comparing databases with DuckDB.
import { lacksIcu } from '@muster/rigs/postgres';
import type { Dice } from './random-statements.ts';

const listed = (text: string): string[] => text.split(' | ');
const quoted = (text: string): string[] => listed(text).map((each) => `'${each}'`);

const texts = quoted(
  'ada | Ada | ADA | ada  | adam |  | a_a | a%a | a\\a | a*a | a[a | Émile | émile | İ | ß | Zoe | a-c | ab | 10 | 2 | ～ | 😀',
);
const words = quoted('ada | Ada | ADA | adam | Zoe | ab | a_a');
const days = quoted('2024-03-30 | 2024-03-31 | 2024-04-01 | 2024-10-27 | 2023-12-31 | 2024-01-01 | 1969-12-31');
const times = quoted(
  '2024-03-31 00:59:59.999999 | 2024-03-31 02:30:00 | 2024-03-31 03:00:00 | 2024-03-31T22:00:00.5Z | 2024-10-27 00:30:00 | 2024-10-27 02:30:00 | 2023-12-31 23:00:00 | 2024-01-01 | 2024-06-15 12:00:00.25',
);
const shifted = quoted('2024-01-01 00:30:00+02:00 | 2024-03-31 23:30:00-05:00');
const uuids = ['0', '7', '8', 'f'].map((digit) => `'${digit.repeat(8)}-0000-0000-0000-${digit.repeat(12)}'`);

const numbers = listed(
  '0 | 1 | -1 | 2 | 1.5 | 0.1 | 0.10 | 9.99 | 1e0 | 0.1::DOUBLE | 0.1::FLOAT | 2147483647 | 9007199254740993 | 9007199254740992::DOUBLE | 1 + 1 | 3 / 2 | NULL',
);
const moments = [
  ...times,
  ...shifted,
  ...days.map((day) => `DATE ${day}`),
  ...times.flatMap((time) => [`TIMESTAMP ${time}`, `TIMESTAMPTZ ${time}`]),
  "DATE '2024-04-07' - INTERVAL 7 DAY",
  'now() - INTERVAL 7 DAY',
  "'infinity'",
];

export interface Sample {
  readonly name: string;
  /** In the database, and in DuckDB if that differs. */
  readonly types: readonly [string, string?];
  readonly values: readonly string[];
  /** What it is compared with. */
  readonly others: readonly string[];
  /** Expressions of it, in which `#` is its name. */
  readonly forms: readonly string[];
}

const ofNumbers = listed('# + 1 | # * 2 | # - small | # * price | coalesce(#, 0) | CASE WHEN flag THEN # ELSE 1.5 END');
const ofTexts = listed("lower(#) | upper(#) | #::VARCHAR | coalesce(#, 'ada')");
const ofTimes = ['#::DATE', ...['year', 'month', 'day', 'hour'].map((unit) => `date_trunc('${unit}', #)`)];
const number = (name: string, type: string, values: string): Sample => ({
  name,
  types: [type],
  values: listed(values),
  others: [...numbers, 'small', 'large', 'price', 'ratio', "'1'"],
  forms: ofNumbers,
});
const text = (name: string, type: string, values = texts): Sample => ({
  name,
  types: [type, 'VARCHAR'],
  values,
  others: [...texts, 'name', 'word', 'NULL'],
  forms: ofTexts,
});
const time = (name: string, type: string, values: readonly string[]): Sample => ({
  name,
  types: [type],
  values,
  others: [...moments, 'made', 'born', 'NULL'],
  forms: ofTimes,
});

export function samplesFor(kind: string): Sample[] {
  const isPostgres = kind === 'postgres';
  const endless = isPostgres ? quoted('infinity | -infinity') : [];
  const shared: Sample[] = [
    number('small', 'integer', '0 | 1 | -1 | 2 | 7 | 2147483647'),
    number('large', 'bigint', '0 | 2 | 9007199254740992 | 9007199254740993 | -9223372036854775807'),
    number('price', 'decimal(9, 2)', '0 | 0.1 | 1.5 | 9.99 | -1 | 1234567.89'),
    number(
      'ratio',
      'double precision',
      `0 | 0.1 | 1.5 | -1 | 9007199254740992${isPostgres ? " | 'NaN' | 'Infinity' | '-0'" : ''}`,
    ),
    text('name', 'text'),
    text('word', 'varchar(9)', words),
    time('born', 'date', [...days, ...endless]),
    time('made', 'timestamp', [...times, ...endless]),
    {
      name: 'flag',
      types: ['boolean'],
      values: ['true', 'false'],
      others: ['true', 'false', "'t'", 'NULL'],
      forms: [],
    },
  ];
  if (!isPostgres)
    return [...shared, text('blind', 'text COLLATE NOCASE'), time('shifted', 'timestamp', [...times, ...shifted])];
  const moods = quoted('sad | ok | glad');
  return [
    ...shared,
    { ...number('amount', '', '0 | 0.1 | 0.10 | 1.5 | 0.123456789'), types: ['numeric', 'DECIMAL(38, 9)'] },
    {
      ...text('spoken', '', words),
      types: lacksIcu() ? ['text', 'VARCHAR'] : ['text COLLATE "en-US-x-icu"', 'VARCHAR COLLATE en'],
    },
    text('padded', 'char(6)', words),
    text('blind', 'citext'),
    time('seen', 'timestamptz', [...times, ...shifted, ...endless]),
    { name: 'mood', types: ['mood'], values: moods, others: [...moods, "'none'", 'name'], forms: ['#::VARCHAR'] },
    { name: 'code', types: ['uuid'], values: uuids, others: [...uuids, (uuids[3] as string).toUpperCase()], forms: [] },
  ];
}

const operators = listed('= | <> | < | <= | > | >= | IS DISTINCT FROM | IS NOT DISTINCT FROM');
const patterns = quoted('a% | A% | ada | %a | %d% | a_a | _ | a\\% | a*% | a[% | é% | _mile | %');

export class RandomFilters {
  readonly #dice: Dice;
  readonly #samples: readonly Sample[];

  constructor(dice: Dice, samples: readonly Sample[]) {
    this.#dice = dice;
    this.#samples = samples;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.#dice.below(items.length)] as Item;
  }

  value(sample: Sample = this.pick(this.#samples)): string {
    return this.pick(['#', this.pick(['#', ...sample.forms])]).replaceAll('#', sample.name);
  }

  condition(depth = 2): string {
    if (depth > 0 && this.#dice.below(3) === 0) {
      const both = [this.condition(depth - 1), this.condition(depth - 1)].join(this.pick([' AND ', ' OR ']));
      return `${this.pick(['', '', 'NOT '])}(${both})`;
    }
    const sample = this.pick(this.#samples);
    const value = this.value(sample);
    const other = (): string => this.pick(sample.others);
    const not = this.pick(['', '', 'NOT ']);
    return this.pick([
      `${value} ${this.pick(operators)} ${other()}`,
      `${other()} ${this.pick(operators)} ${value}`,
      `${value} ${not}IN (${other()}, ${other()})`,
      `${value} ${not}BETWEEN ${other()} AND ${other()}`,
      this.pick([`${value} IS ${not}NULL`, `${value} = ${this.pick(sample.values)}`]),
      ...(sample.forms === ofTexts ? [`${value} ${not}${this.pick(['LIKE', 'ILIKE'])} ${this.pick(patterns)}`] : []),
      ...(sample.forms === ofTimes
        ? [
            `${this.pick(['year', 'month', 'day', 'hour'])}(${sample.name}) ${this.pick(operators)} ${this.pick([2024, 3, 31, 0])}`,
          ]
        : []),
    ]);
  }
}
