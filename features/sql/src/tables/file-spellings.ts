// The ways in which a cell can spell a number, a time or a truth value. JavaScript and DuckDB both run these patterns.
import { literal } from './tree.ts';

export interface Spelling {
  readonly name: string;
  readonly family: 'number' | 'date' | 'time' | 'boolean';
  readonly type: string;
  /** Narrower spellings. Their cells are cells of this one too, with the same values. */
  readonly includes: readonly Spelling[];
  /** Matches a whole cell. */
  readonly pattern: string;
  /** The SQL for the value of a cell. Undefined: a cast does it. */
  readonly read?: ((cell: string) => string) | undefined;
  /** The decimal mark, or the order of day, month and year. Undefined: its cells show none. */
  readonly convention?: string | undefined;
}

type Definition = Omit<Spelling, 'includes'> & { readonly extends?: readonly string[] };

const plain: Definition[] = [
  { name: 'boolean', family: 'boolean', type: 'BOOLEAN', pattern: '[tf]|[Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o' },
  // A double holds 15 digits exactly. More digits after a plus are a telephone number.
  {
    name: 'integer',
    family: 'number',
    type: 'BIGINT',
    pattern: String.raw`-?(?:0|[1-9]\d{0,14})|\+(?:0|[1-9]\d{0,5})`,
  },
  {
    name: 'long',
    family: 'number',
    type: 'BIGINT',
    pattern: String.raw`-?(?:[1-9]\d{15,17}|[1-8]\d{18}|9[01]\d{17})`,
    extends: ['integer'],
  },
  { name: 'huge', family: 'number', type: 'HUGEINT', pattern: String.raw`-?[1-9]\d{18,37}`, extends: ['long'] },
  {
    name: 'decimal',
    family: 'number',
    type: 'DOUBLE',
    pattern: String.raw`[-+]?(?:(?:(?:0|[1-9]\d{0,14})\.\d*|\.\d+)(?:[eE][-+]?\d{1,3})?|[1-9]\d{0,14}[eE][-+]?\d{1,2}|NaN|nan|[iI]nf(?:inity)?)`,
    extends: ['integer'],
    convention: '.',
  },
];

const numerals = '0-9０-９';
const digit = `[${numerals}]`;
const leading = '[1-9１-９]';
const minus = '[-−–－]';
const spaces = "[ '’\u00a0\u202f]";

function numbersIn(currency: string): Definition[] {
  const symbol = currency && `(?:[ \u00a0]?[${currency}][ \u00a0]?)?`;
  const signed = (digits: string): string => {
    const amount = `${symbol}(?:${digits})${symbol}`;
    return String.raw`${symbol}${minus}?${amount}|${amount}${minus}|${symbol}\(${amount}\)`;
  };
  const grouped = (mark: string): string => `${leading}${digit}{0,2}(?:${mark}${digit}{3}){1,4}`;
  const whole = (mark: string): string => `(?:[0０]|${leading}${digit}{0,14}|${grouped(mark)})`;
  const fractional = (name: string, convention: string, mark: string, group: string): Definition => ({
    name: name + currency,
    family: 'number',
    type: 'DOUBLE',
    pattern: [
      signed(`(?:${whole(spaces)}|${whole(group)})(?:${mark}${digit}+(?:[eE][-+]?[0-9]{1,3})?)?`),
      // Without a mark, it may be a telephone number.
      `[+]${symbol}(?:(?:${whole(spaces)}|${whole(group)})${mark}${digit}+|${grouped(group)})${symbol}`,
    ].join('|'),
    extends: [`whole${currency}`, ...(currency ? [name] : convention === '.' ? ['decimal'] : [])],
    read: (cell) => numberOf(cell, convention),
    convention,
  });
  return [
    {
      name: `whole${currency}`,
      family: 'number',
      type: 'BIGINT',
      pattern: signed(whole(spaces)),
      extends: [currency ? 'whole' : 'integer'],
      read: (cell) => numberOf(cell, '.'),
    },
    fractional('point', '.', '[.．]', ','),
    fractional('comma', ',', '[,，]', '[.]'),
  ];
}

/** The text of a number as a cast expects it. */
function numberOf(cell: string, mark: string): string {
  // `translate` drops the characters that have no partner.
  const from = `０１２３４５６７８９−–－(${mark === '.' ? '.．,' : ',，.'}) '’\u00a0\u202f$€£¥`;
  return String.raw`regexp_replace(translate(${cell}, ${literal(from)}, '0123456789----..'), '^(.+)-$', '-\1')`;
}

const month = '(?:0?[1-9]|1[0-2])';
const monthNames = 'January February March April May June July August September October November December'.split(' ');
const shortName = `(?:${monthNames.map((name) => name.slice(0, 3)).join('|')})`;
const longName = `(?:${monthNames.join('|')})`;
const year = String.raw`\d{4}`;
const shortYear = String.raw`\d\d`;

const clock = String.raw`(?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?`;
const halfClock = String.raw`${month}:[0-5]\d(?::[0-5]\d)? [AaPp][Mm]`;
const clockFormats = ['%H:%M', '%H:%M:%S', '%H:%M:%S %n', '%I:%M %p', '%I:%M:%S %p'];

const leapYear = String.raw`(?:\d\d(?:0[48]|[2468][048]|[13579][26])|(?:[02468][048]|[13579][26])00)`;

/** The patterns of the parts of a date. */
type Parts = Readonly<Record<'d' | 'dd' | 'm' | 'mm' | 'name' | 'yy' | 'yyyy', string>>;

function partsOf(day: string, months: readonly number[], yy = shortYear, yyyy = year): Parts {
  const anyOf = (write: (number: number) => string): string => `(?:${months.map(write).join('|')})`;
  const nameOf = (number: number): string => {
    const long = monthNames[number - 1] as string;
    return `${long}|${long.slice(0, 3)}|${long.slice(0, 3).toUpperCase()}`;
  };
  return {
    d: `(?:${day})`,
    dd: `(?:${day.replace('0?', '0')})`,
    m: anyOf((number) => (number < 10 ? `0?${number}` : `${number}`)),
    mm: anyOf((number) => String(number).padStart(2, '0')),
    name: anyOf(nameOf),
    yy,
    yyyy,
  };
}

const calendar = [
  partsOf(String.raw`0?[1-9]|1\d|2[0-8]`, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]),
  partsOf('29|30', [1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]),
  partsOf('31', [1, 3, 5, 7, 8, 10, 12]),
  partsOf('29', [2], '(?:[02468][048]|[13579][26])', leapYear),
];

/** Only days that exist, since one that does not would fail each read of its whole column. */
const existing = (write: (parts: Parts) => string): string => calendar.map(write).join('|');

const joined = (parts: readonly string[], marks = ['/', '-', '[.]']): string =>
  marks.map((mark) => parts.join(mark)).join('|');

const isoDay = existing(({ d, m, yyyy }) => joined([yyyy, m, d], ['-', '/']));

const loggedClock = String.raw`(?:[01]?\d|2[0-3]):[0-5]\d:[0-5]\d,\d{1,9}`;
const offset = String.raw`[-+]\d\d(?::?\d\d)?`;

/** Others, such as CST or BST, name several zones. */
const zones = { UTC: '+00', GMT: '+00', CET: '+01', CEST: '+02' };

/** The text of a time as a cast expects it. */
function instantOf(cell: string): string {
  let text = `replace(trim(${cell}), ',', '.')`;
  for (const [name, hours] of Object.entries(zones)) text = `replace(${text}, '${name}', '${hours}')`;
  const withSeconds = String.raw`regexp_replace(${text}, '([ T]\d+:\d\d)([-+Z ])', '\1:00\2')`;
  return String.raw`regexp_replace(${withSeconds}, ' ([-+])', '\1')`;
}

const iso: Definition[] = [
  { name: 'date', family: 'date', type: 'DATE', pattern: isoDay },
  { name: 'date time', family: 'date', type: 'TIMESTAMP', pattern: `(?:${isoDay})[ T]${clock}`, extends: ['date'] },
  {
    name: 'instant',
    family: 'date',
    type: 'TIMESTAMP WITH TIME ZONE',
    pattern: String.raw`(?:${isoDay})[ T](?:[01]?\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{1,9})?(?:Z| UTC|${offset})`,
    extends: ['date time'],
  },
  {
    name: 'logged time',
    family: 'date',
    type: 'TIMESTAMP',
    pattern: `(?:${isoDay})[ T]${loggedClock}`,
    extends: ['date time'],
    read: instantOf,
  },
  {
    name: 'logged instant',
    family: 'date',
    type: 'TIMESTAMP WITH TIME ZONE',
    pattern: `(?:${isoDay})[ T](?:${clock}|${loggedClock})(?:Z| ?${offset}| (?:${Object.keys(zones).join('|')}))`,
    extends: ['instant', 'logged time'],
    read: instantOf,
  },
  { name: 'time', family: 'time', type: 'TIME', pattern: clock },
  {
    name: 'half time',
    family: 'time',
    type: 'TIME',
    pattern: halfClock,
    extends: ['time'],
    read: (cell) => timeOf(cell, clockFormats),
  },
];

const timeOf = (cell: string, formats: readonly string[]): string =>
  `strptime(regexp_replace(trim(${cell}), '[ ,./-]+', ' ', 'g'), [${formats.map(literal).join(', ')}])`;

/** The days of this pattern, and the same with a time. Cells in ISO's order may stand between them. */
function daysIn(name: string, pattern: string, formats: string[], convention?: string, base = 'date'): Definition[] {
  const timed = formats.flatMap((format) => [format, ...clockFormats.map((time) => `${format} ${time}`)]);
  const read = (all: string[]) => (cell: string) =>
    String.raw`CASE WHEN regexp_full_match(${cell}, ' *(?:${isoDay})(?:[ T]${clock})? *') THEN CAST(${cell} AS TIMESTAMP) ELSE ${timeOf(cell, all)} END`;
  return [
    { name, family: 'date', type: 'DATE', pattern, extends: [base], read: read(formats), convention },
    {
      name: `${name} time`,
      family: 'date',
      type: 'TIMESTAMP',
      pattern: `(?:${pattern}),? (?:${clock}|${halfClock})`,
      extends: [name, `${base} time`],
      read: read(timed),
      convention,
    },
  ];
}

const dayIsMonth = Array.from({ length: 12 }, (_, at) => (at < 9 ? `0?${at + 1}` : `${at + 1}`))
  .map((both) => `${both}[-./]${both}`)
  .join('|');

/** With points, nobody writes the month first. */
const american = ['/', '-'];

/** 03/02/25 is a day of 2025 far more often than one of 2003. */
function yearFirst({ dd, mm, yy }: Parts): string {
  const fromTen = yy === shortYear ? String.raw`[1-9]\d` : '(?:[2468][048]|[13579][26])';
  return `${yy}-${mm}-${dd}|${joined([fromTen, mm, dd])}`;
}

// Without a long year, 1.2.10 is rather a version.
const layouts = {
  dmY: existing(({ d, m, yyyy }) => joined([d, m, yyyy])),
  mdY: existing(({ d, m, yyyy }) => joined([m, d, yyyy], american)),
  Ymd: existing(({ d, m, yyyy }) => joined([yyyy, m, d], ['[.]'])),
  dmy: existing(({ d, dd, m, mm, yy }) => `${d}/${m}/${yy}|${joined([dd, mm, yy])}`),
  mdy: existing(({ d, dd, m, mm, yy }) => `${m}/${d}/${yy}|${mm}-${dd}-${yy}`),
  ymd: existing(yearFirst),
  dbY: existing(({ d, name, yyyy }) => `${d}[ -]${name}[ -]${yyyy}`),
  bdY: existing(({ d, name, yyyy }) => `${name} ${d},? ${yyyy}`),
  dby: existing(({ d, name, yy }) => `${d}-${name}-${yy}`),
};

const days = [
  ...daysIn('d=m', `(?:${dayIsMonth})[-./]${year}`, ['%d %m %Y']),
  ...daysIn('dmY', layouts.dmY, ['%d %m %Y'], 'dmy', 'd=m'),
  ...daysIn('mdY', layouts.mdY, ['%m %d %Y'], 'mdy', 'd=m'),
  ...daysIn('Ymd', layouts.Ymd, ['%Y %m %d']),
  ...daysIn('dmy', layouts.dmy, ['%d %m %y'], 'dmy'),
  ...daysIn('mdy', layouts.mdy, ['%m %d %y'], 'mdy'),
  ...daysIn('ymd', layouts.ymd, ['%y %m %d'], 'ymd'),
  ...daysIn('dbY', layouts.dbY, ['%d %b %Y', '%d %B %Y']),
  ...daysIn('bdY', layouts.bdY, ['%b %d %Y', '%B %d %Y']),
  ...daysIn('dby', layouts.dby, ['%d %b %y', '%d %B %y']),
];

function linked(definitions: readonly Definition[]): Spelling[] {
  const all: Spelling[] = [];
  const patterns = new Map(definitions.map(({ name, pattern }) => [name, pattern]));
  for (const { extends: names = [], ...own } of definitions) {
    const bases = all.filter(({ name }) => names.includes(name));
    const includes = [...new Set(bases.flatMap((base) => [base, ...base.includes]))];
    const pattern = [own, ...includes].map(({ name }) => patterns.get(name)).join('|');
    all.push({ ...own, includes, pattern: own.family === 'boolean' ? pattern : ` *(?:${pattern}) *` });
  }
  return all;
}

/** Each comes after those that it includes. */
export const spellings: readonly Spelling[] = linked([
  ...plain,
  ...['', '$', '€', '£', '¥'].flatMap(numbersIn),
  ...iso,
  ...days,
]);

// The build allows only ASCII in `String.raw`.
/** Every cell of a family matches its outline. That spares most of the patterns, which take long to compile. */
export const outlines: Readonly<Record<Spelling['family'], RegExp>> = {
  boolean: /^[a-z]+$/i,
  number: /^(?!.*\d-\d)[^a-df-z:/]*$|nan|inf/i,
  date: /\d\D+\d+\D+\d|\d[ -][a-z]+[ -]\d|[a-z] \d+,? \d/i,
  time: /\d:\d/,
};

const dashes = '–—';
const degree = '°';
const sign = '-−+';
const apostrophes = "'’";

/** The usual spellings of a missing number. */
export const missingPattern: string = String.raw` *(?:[-${dashes}?.]*|[Nn]/?[Aa]|[Nn]\.[Aa]\.|NULL|[Nn]ull|[Nn]one|\\N|#[A-Z/0]+[!?]?) *`;

const money = String.raw`[A-Z]{0,3}\p{Sc}|USD|EUR|GBP|CHF|JPY|CAD|AUD|CNY|INR|SEK|NOK|DKK|PLN|BRL`;
const unit = String.raw`%|${money}|[kmc]?[gml]|t|lbs?|h|min|m?s|[kKMGT]i?B|[kKM]|${degree}[CF]?|pcs`;
const figure = String.raw`[${sign}]?\d+(?:[.,${apostrophes}\s]\d+)*`;

const anyCase = (pattern: string): string => `${pattern}|${pattern.toLowerCase()}|${pattern.toUpperCase()}`;
const anyMonth = `(?:${anyCase(`${longName}|${shortName}|Sept`)})`;
const weekday = '(?:Mon|Tues?|Wed(?:nes)?|Thu(?:rs)?|Fri|Sat(?:ur)?|Sun)(?:day)?';
const besideMonth = String.raw`(?:[\d\s,./:+'-]|(?<!\p{L})(?:${weekday}|[A-Z]{1,4}|[ap]m|st|nd|rd|th|at|of)(?!\p{L}))`;

/** A number or time that may have no spelling, such as 12 kg. Only JavaScript runs it. */
export const quantityPattern: string = [
  String.raw`[${sign}(]?(?:${unit})?\s?${figure}\s?(?:${unit})\)?|[${sign}(]?(?:${money})\s?${figure}\)?`,
  String.raw`${figure}\s\p{L}{1,3}\.?|(?:\p{L}{2,3}\.? )? ?[${sign}]?\d+(?:[.,'\s]\d{2,3})*[.,]\d{1,2}`,
  String.raw`(?:[A-Z]{3} )? ?[${sign}]?\d+(?:,\d{2,3})*[.,]\d+(?: ?[A-Za-z/]{1,5})?`,
  String.raw`(?:\d{1,2}[-./]\d{1,2}[-./]\d{4}|\d{1,2}[-./]\d{1,2}[-./]\d\d|\d{1,2}-\p{L}{3,4}-\d{2,4}|\d{4}[-./]\d{1,2}[-./]\d{1,2}|\d{1,2}[.]? \p{L}{3,9}[.]? \d{4})(?:,?[ T]\d+:.*)?`,
  String.raw`${besideMonth}*${anyMonth}${besideMonth}*|${month}[-./]${year}`,
  String.raw`\d+:\d\d(?::\d\d)?(?: ?[AaPp][Mm])?`,
].join('|');

export const isLikeTime = (value: string): boolean =>
  new RegExp(String.raw`${anyMonth}|\d:\d|\d[-./]\d+[-./]\d|\d-\D{3,4}-\d|^\d\d?[-/]\d{4}$`).test(value);

/** Such as a postcode with a leading zero, a telephone number, or C536379. */
export const codePattern: string = String.raw` *(?:0\d+|\+\d{7,}|\d{39,}|\d{5}-\d{4}|[A-Za-z]+-?\d+|\d+-?[A-Za-z]{1,2}) *`;

const plainPattern = String.raw`-?\d+|\d{4}-\d\d-\d\d|[^${numerals}]*|[A-Za-z]+-?\d+|\d+-?[A-Za-z]+`;

/** Each includes the one before. A cast of `digits` is exact. `plain` cells have only one way to write each number and day. */
export const notations: readonly { readonly name: 'digits' | 'plain'; readonly pattern: string }[] = [
  { name: 'digits', pattern: String.raw`\d{1,15}` },
  { name: 'plain', pattern: plainPattern },
];
