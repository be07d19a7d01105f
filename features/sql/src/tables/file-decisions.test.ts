import { describe, expect, it } from 'vitest';
import { ambiguousDates, doubtAbout } from './file-advice.ts';
import { culpritOf, spelledType, spellingsFor, withValues } from './file-cells.ts';
import { choose, unrelatedAmong } from './file-dialects.ts';
import { finishedLength } from './file-ends.ts';
import { sortOut } from './file-folders.ts';
import type { ReaderOptions, Shape } from './file-options.ts';
import type { Cells } from './messages.ts';

describe('the type of a column', () => {
  /** A blank parts two cells, and a bar two files. They have semicolons. */
  function verdictOn(files: string, given: ReaderOptions = {}): string {
    const start = { name: 'v', quantities: 0, texts: 0, favoursComma: true };
    const column = files.split('|').map((file) => withValues(start, file.split(' '), spellingsFor('csv', given)));
    const type = spelledType(column) ?? '';
    const culprit = type === 'VARCHAR' ? culpritOf(column) : undefined;
    return culprit ? `doubt ${culprit.example ?? ''}`.trim() : type;
  }

  it.each([
    ['1 2|3', 'BIGINT'],
    ['1 2|3.5', 'DOUBLE'],
    ['1.200|3,5', 'DOUBLE'],
    ['2025-03-01|13.03.2025', 'DATE'],
    ['true false', 'BOOLEAN'],
    ['F|NO', 'VARCHAR'],
    ['80331 10115|01234', 'VARCHAR'],
    ['536365 536366 C536379', 'VARCHAR'],
    ['Oslo Bern 7', 'VARCHAR'],
    ['10.0.0.1 10.0.0.2', 'VARCHAR'],
    ['1.200 7', 'doubt 1.200'],
    ['1,200 7', 'doubt 1,200'],
    ['1 n/a n/a', 'doubt n/a'],
    ['1 2|#DIV/0!', 'doubt #DIV/0!'],
    ['1.5 2.5 3x', 'doubt 3x'],
    ['1 2 soon', 'doubt soon'],
    ['12% 7%', 'doubt 12%'],
    ['1.5kg 12kg', 'doubt 1.5kg'],
    ['$5|€7', 'doubt'],
    ['1.5|1234567890123456789', 'doubt'],
    ['2025-03-01|45717', 'doubt'],
    ['90210 10001-1234 60601', 'VARCHAR'],
    ['9 100 05 N/A', 'doubt 05'],
    ['950 12K 3M 80', 'doubt 12K'],
    ['+4915112345678 +4930123456', 'VARCHAR'],
    ['9 100 TBD TBD TBD', 'doubt TBD'],
    ['(1) (2)', 'doubt'],
    ['192.168.100.200 172.217.168.206', 'doubt'],
    ['10.100.100.200 172.217.168.206', 'doubt'],
    ['1.250.000.000 12.500.000.000', 'DOUBLE'],
    ['01/31/2025 02/30/2025', 'doubt 02/30/2025'],
    ['29.02.2024 31.04.2025', 'doubt 31.04.2025'],
    ['29-Feb-24 29-Feb-25', 'doubt 29-Feb-25'],
    ['2024-02-29 2025-02-29', 'doubt 2025-02-29'],
  ])('with the cells %s is %s', (files, verdict) => {
    expect(verdictOn(files)).toBe(verdict);
  });

  const cellsWith = (...values: string[]): Cells =>
    withValues({ name: 'v', quantities: 0, texts: 0 }, values, spellingsFor('csv', {}));

  it.each([
    ['31/Jan/2025:10:00:00 +0000', 'timestampformat'],
    ['Jan 31, 2025 1:05:00 PM PST', 'timestampformat'],
    ['Fri, 31 Jan 2025 10:00:00 GMT', 'timestampformat'],
    ['31-JAN-25 10.00.00.000000 AM', 'timestampformat'],
    ['Friday, January 31, 2025', 'dateformat'],
    ['31-jan-2025', 'dateformat'],
    ['Jan-25', 'dateformat'],
    ['31.1.25', 'dateformat'],
    ['1-31-25', 'dateformat'],
    ['31-Okt-25', 'dateformat'],
    ['Feb 30, 2025', 'dateformat'],
    ['USD 900', 'replace'],
    ['12/2024', 'dateformat'],
    ['₹1,200.00', 'replace'],
    ['R$ 900', 'replace'],
    ['1 200,00 kr', 'replace'],
    ['612 345 678', 'codes'],
    ['$1,200', "If it is $1200: files: { t: { path, options: { decimal_separator: '.'"],
  ])('is unclear for %s, with the advice %s', (value, advice) => {
    const column = [cellsWith(value)];
    expect(spelledType(column)).toBe('VARCHAR');
    const message = doubtAbout('t', 'csv', culpritOf(column) as Cells);
    expect(message).toContain(advice);
    expect(message).not.toContain('nullstr');
  });

  it.each(['12 May Street', 'Room 12', 'Marathon 5', 'SKU-123', 'SKU 123', 'v1.2'])('is text for %s', (value) => {
    expect(culpritOf([cellsWith(value)])).toBeUndefined();
  });

  it.each([
    ['01-02-2025', /'%d-%m-%Y' .* or '%m-%d-%Y'/],
    ['15.02.25', /'%d.%m.%y' .* or '%y.%m.%d'/],
  ])('names the formats that fit %s', (value, formats) => {
    expect(ambiguousDates('t', cellsWith(value))).toMatch(formats);
  });

  it.each([{ decimal_separator: ',' }, { decimal_separator: '.' }, { thousands: '.' }])('is clear with %j', (given) => {
    expect(verdictOn('1.200 7', given)).toBe('DOUBLE');
  });
});

describe('of two answers of the sniffer', () => {
  const shape = (skip: number, header: boolean, types: string, delim = ','): Shape => ({
    dialect: { skip, header, delim },
    columns: types.split(' ').map((type) => ({ name: 'c', type })),
  });

  it.each([
    ['strict', 'a title above typed rows', shape(3, true, 'DATE VARCHAR'), shape(0, true, 'VARCHAR')],
    ['strict', 'one title above words', shape(1, true, 'VARCHAR VARCHAR'), shape(0, true, 'VARCHAR')],
    ['lenient', 'whole lines as one column', shape(0, true, 'VARCHAR', '|'), shape(0, true, 'DATE VARCHAR')],
    ['lenient', 'a skipped table', shape(9, true, 'DATE DATE DATE'), shape(0, true, 'DATE VARCHAR')],
    ['lenient', 'skipped words', shape(9, true, 'VARCHAR VARCHAR'), shape(0, true, 'VARCHAR')],
    ['lenient', 'a skipped header', shape(1, false, 'BIGINT BIGINT'), shape(0, true, 'VARCHAR')],
  ])('the %s one holds for %s', (which, _, strict, lenient) => {
    expect(choose(strict, lenient)).toBe(which === 'strict' ? strict : lenient);
  });
});

it.each([
  ['a,b A,c', undefined],
  ['a,b a,b', undefined],
  ['a,b x,y a,b', 'x,y'],
  ['a,b a,c title', 'title'],
])('among the headers %s, the stranger is %s', (headers, unrelated) => {
  const files = headers.split(' ').map((header) => ({ names: header.split(',') }));
  expect(unrelatedAmong(files)?.names.join()).toBe(unrelated);
});

it.each([
  ['a,1\n', 'b'],
  ['a,"x\ny"\n', '"b""\nc'],
  ['a,5"\nb,6\n', ''],
  ['', 'a,"x\n'],
])('the rows %j are finished before %j', (finished, rest) => {
  expect(finishedLength(finished + rest, { delim: ',', quote: '"', escape: '"' })).toBe(finished.length);
});

describe('a folder', () => {
  it.each(['a.csv.1', 'a.csv.2.gz', 'a.csv-20250301', 'a.csv.2025-03-01', 'b (1).csv', 'old.csv', 'license.csv'])(
    'counts %s',
    (name) => {
      expect(sortOut(['a.csv', name], undefined)).toMatchObject({ members: ['a.csv', name], refusal: undefined });
    },
  );

  it.each(['README', 'README.txt', 'chart.png', 'b.csv.tmp', '~$a.xlsx'])('skips %s', (name) => {
    expect(sortOut(['a.csv', name], undefined)).toEqual({ kind: 'csv', members: ['a.csv'], candidates: [] });
  });

  it.each(['a.csv.bak', 'a.csv~', 'a - Copy.csv', 'a (1).csv', 'a.old.csv', 'a.csv.gz', 'b.parquet', 'b.xlsx'])(
    'is refused for %s',
    (name) => {
      expect(sortOut(['a.csv', name], undefined).refusal).toContain(name);
    },
  );
});
