import { Hash } from 'node:crypto';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as api from '@duckdb/node-api';
import type { JobContext } from '@muster/worker/jobs';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Declaration } from './declaration.ts';
import { declareTables } from './declare.ts';
import { Session } from './engine.ts';
import { commonNotation, culpritOf } from './file-cells.ts';
import { shareCount } from './file-list.ts';
import { checkedOptions, type ReaderOptions } from './file-options.ts';
import { FileTables } from './file-tables.ts';
import { type KnownFiles, Stale } from './messages.ts';

const instance = await api.DuckDBInstance.create(':memory:', { threads: '1' });
const session = new Session(api, await instance.connect());
let root: string;

beforeEach(() => {
  // However long a test takes, its new files stay new.
  vi.useFakeTimers({ toFake: ['Date'] });
  root = mkdtempSync(join(tmpdir(), 'file-tables-'));
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  rmSync(root, { recursive: true });
});
afterAll(() => {
  session.handle.closeSync();
  instance.closeSync();
});

const pathOf = (name: string): string => join(root, 't', name);
const age = (name: string, seconds: number): void => utimesSync(pathOf(name), new Date(), Date.now() / 1000 - seconds);

/** By default the files were finished a minute ago. */
function write(files: Record<string, string | Buffer>, secondsAgo = 60): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(pathOf(name)), { recursive: true });
    writeFileSync(pathOf(name), content);
    age(name, secondsAgo);
  }
}

async function parquet(query: string, options = ''): Promise<Buffer> {
  await session.run(`COPY (${query}) TO '${root}/made.parquet' (FORMAT parquet${options})`);
  return readFileSync(`${root}/made.parquet`);
}

interface Situation {
  readonly path?: string;
  readonly format?: 'csv' | 'json' | 'parquet';
  readonly options?: ReaderOptions;
  readonly dataDir?: string;
  readonly shares?: number;
  /** Runs between the listing and the shares. */
  readonly meanwhile?: () => void;
}

function tablesOf(
  { path = pathOf(''), format, options = {}, dataDir = 'data' }: Situation,
  known?: KnownFiles[],
): FileTables {
  const declaration = {
    id: JSON.stringify([path, format, options, dataDir]),
    tables: new Map([['t', null]]),
    files: new Map([['t', { path, format, options: checkedOptions(options) }]]),
  };
  return new FileTables(
    declaration as unknown as Declaration,
    { tmpDir: root, dataDir: join(root, dataDir) } as JobContext,
    session,
    known,
  );
}

async function queriesOf(situation: Situation = {}): Promise<string[]> {
  const { shares = 1, meanwhile } = situation;
  const known = { table: 't', listedAt: Date.now(), list: await tablesOf(situation).list('t') };
  meanwhile?.();
  const queries = [];
  for (let share = 0; share < shares; share++) {
    const tables = tablesOf(situation, [JSON.parse(JSON.stringify(known)) as KnownFiles]);
    await tables.describe('t', undefined);
    queries.push(await tables.provide('t', [], [share, shares]));
  }
  return queries;
}

async function linesOf(query: string): Promise<string[]> {
  return (await (await session.run(query)).getRows()).map((row) => row.map(String).join(' '));
}

/** The rows of all shares in their order, which must be the same for any number of shares. */
async function read(situation: Situation = {}): Promise<string[]> {
  const rowsOf = async (shares: number): Promise<string[]> => {
    const rows = [];
    for (const query of await queriesOf({ ...situation, shares })) rows.push(...(await linesOf(query)));
    return rows;
  };
  const rows = await rowsOf(3);
  if (!situation.meanwhile) expect(await rowsOf(1)).toEqual(rows);
  return rows;
}

describe('files that are being written', () => {
  it('reads what was there at the listing, though files grow and arrive', async () => {
    write({ 'a.csv': 'k,n\na,1\n', 'b.csv': 'k,n\nb,2\n' });
    const meanwhile = (): void => {
      appendFileSync(pathOf('b.csv'), 'c,no number\nd');
      write({ '0.csv': 'k,n\ne,5\n' }, 0);
    };
    expect(await read({ meanwhile })).toEqual(['a 1', 'b 2']);
  });

  it.each([
    ['a.csv', 'k,n\na,1\nb'],
    ['a.csv', 'k;n\r\na;1\r\nb'],
    ['a.csv', 'k,n\n"a",1\n"b,'],
    ['a.csv', 'k,n\n"a",1\n"two\nlines","and\nmore\n'],
    ['a.jsonl', '{"k":"a","n":1}\n{"k":"b","n":2'],
  ])('leaves out the unfinished last line of %s: %j', async (name, text) => {
    write({ [name]: text }, 0);
    expect(await read()).toEqual(['a 1']);
  });

  it.each([
    ['a.csv', 'k,n\na,1\nb,2'],
    ['a.csv', 'k,n\na,1\n"b",2\n'],
    ['a.jsonl', '{"k":"a","n":1}\n{"k":"b","n":2}'],
    ['a.json', '[{"k":"a","n":1},\n{"k":"b","n":2}]'],
    ['a.json', '{\n"k":"a","n":1\n}\n{\n"k":"b","n":2\n}'],
  ])('keeps the last row of a new %s that is complete: %j', async (name, text) => {
    write({ [name]: text }, 3);
    expect(await read()).toEqual(['a 1', 'b 2']);
  });

  it('does not take the beginning of a number for the number', async () => {
    write({ 'a.csv': 'k,n\na,1\nb,2' }, 0);
    const rows = queriesOf({ path: pathOf('a.csv') });
    setImmediate(() => appendFileSync(pathOf('a.csv'), '34\nc,5'));
    expect(await linesOf((await rows).join())).toEqual(['a 1', 'b 234']);
  });

  it('leaves out an unfinished file while it is new, and fails once it is old', async () => {
    const kinds = {
      parquet: await parquet('SELECT 1 AS n'),
      'csv.gz': gzipSync('n\n1\n'),
      json: Buffer.from('[{"n":1}         ]'),
    };
    for (const [kind, whole] of Object.entries(kinds)) {
      const path = pathOf(`*.${kind}`);
      write({ [`a.${kind}`]: whole, [`b.${kind}`]: whole.subarray(0, -10), [`c.${kind}`]: '' }, 0);
      expect(await read({ path }), kind).toEqual(['1']);
      age(`b.${kind}`, 60);
      await expect(read({ path }), kind).rejects.toThrow(`b.${kind}`);
    }
  });

  it.each([
    ['a.csv', 'k,n,day\na,1,2025-03-01\nb,2', 'b,2'],
    ['a.csv', 'k,n,day\na,1,2025-03-01\nb,2,2025-0', 'b,2,2025-0'],
    ['a.csv', 'k,n,day\na,1,2025-03-01\n"b', '"b'],
    ['a.jsonl', '{"k":"a","n":1,"day":"2025-03-01"}\n{"k":', '{"k":'],
  ])('leaves out only the last line of an old %s if it does not fit, and says so: %j', async (name, text, line) => {
    write({ [name]: text });
    expect(await read()).toEqual(['a 1 2025-03-01']);
    expect((await tablesOf({}).list('t')).leftOut).toEqual([`the last line of ${pathOf(name)}: ${line}`]);
  });

  it.each([
    ['a.csv', 'k,n\na,1\n', 'b,2\n"c'],
    ['a.jsonl', '{"k":"a","n":1}\n', '{"k":"b","n":2}\n{"k'],
  ])('reads the listed rows of a growing %s without a copy', async (name, text, more) => {
    write({ [name]: text }, 0);
    const query = (await queriesOf()).join();
    appendFileSync(pathOf(name), more);
    expect([await linesOf(query), readdirSync(root)]).toEqual([['a 1'], ['t']]);
  });

  it('notices that a file which had rested has grown, and then provides its listed rows', async () => {
    write({ 'a.csv': 'k,n\na,1\n' });
    const tables = tablesOf({});
    await tables.describe('t', undefined);
    await tables.provide('t', [], [0, 1]);
    expect(tables.hasGrown()).toBe(false);
    appendFileSync(pathOf('a.csv'), 'b,2');
    expect(tables.hasGrown()).toBe(true);
    tables.takeSnapshot();
    expect(await linesOf(await tables.provide('t', [], [0, 1]))).toEqual(['a 1']);
    expect(tables.hasGrown()).toBe(false);
  });

  it('names the files themselves in a snapshot of Parquet', async () => {
    write({ 'y=1/a.parquet': await parquet('SELECT 1 AS n'), 'y=2/b.parquet': await parquet('SELECT 2 AS n') });
    const tables = tablesOf({ options: { filename: true } });
    await tables.describe('t', undefined);
    const inPlace = await linesOf(await tables.provide('t', [], [0, 1]));
    tables.takeSnapshot();
    const query = await tables.provide('t', [], [0, 1]);
    rmSync(pathOf(''), { recursive: true });
    expect(await linesOf(query)).toEqual(inPlace);
  });

  it('reads a file whose writer puts the line break before each line', async () => {
    write({ 'a.jsonl': '{"n":1}' }, 0);
    expect(await read({ meanwhile: () => appendFileSync(pathOf('a.jsonl'), '\n{"n":2}') })).toEqual(['1']);
  });

  it.each(['k\tn\na\t"b\nc\td\n', 'k\tn\nc\td\na\t"b\n', 'k,n\na,"b\nc,d\n'])(
    'keeps the rows after a stray quote: %j',
    async (text) => {
      write({ 'a.csv': text }, 0);
      expect((await read({ options: { quote: '' } })).sort()).toEqual(['a "b', 'c d']);
    },
  );

  it('leaves out an unfinished quoted field whose lines look like rows', async () => {
    write({ 'a.csv': 'k,n\na,b\nc,"Dear Ann,\nthanks, really\nand, more\nby' }, 0);
    expect(await read()).toEqual(['a b']);
  });

  it.each(['a.csv', 'a.jsonl'])('has the given columns while %s is still empty', async (name) => {
    write({ [name]: '' }, 0);
    const [query = ''] = await queriesOf({ options: { columns: { day: 'DATE' } } });
    expect(await session.describe(query)).toEqual([{ name: 'day', type: 'DATE' }]);
  });

  it('has no rows while its only file is still empty', async () => {
    write({ 'a.csv': '' }, 0);
    expect(await read()).toEqual([]);
    expect((await tablesOf({}).list('t')).columns).not.toEqual([]);
  });

  it('names a damaged file, and not its copy', async () => {
    write({ 'a.jsonl': '{"n":1}\n{no}\n{"n":2}\n' }, 0);
    await expect(read()).rejects.toThrow(`file "${pathOf('a.jsonl')}"`);
  });

  it('fails for a new file that is damaged in another way', async () => {
    write({ 'a.parquet': await parquet('SELECT 1'), 'b.parquet': 'this has never been Parquet' }, 0);
    await expect(read()).rejects.toThrow(/b\.parquet.*\nA file counts as Parquet unless/s);
  });

  it.each([
    ['is gone', () => rmSync(pathOf('b.csv'))],
    ['has shrunk', () => write({ 'b.csv': 'n\n' })],
    ['was replaced', () => write({ 'b.csv': 'n\n234567\n' })],
  ])('asks for a new list if a file %s', async (_, meanwhile) => {
    write({ 'a.csv': 'n\n1\n', 'b.csv': 'n\n2\n' });
    await expect(read({ meanwhile })).rejects.toThrow(Stale);
  });
});

describe('dates', () => {
  it.each([
    ['csv', 'd\n03/11/2025\n', 'd\n03/13/2025\n', '2025-03-11,2025-03-13'],
    ['csv', 'd\n11.03.2025\n', 'd\n13.03.2025\n', '2025-03-11,2025-03-13'],
    ['csv', 'd\n03-11-12\n', 'd\n03-13-99\n', '2012-03-11,1999-03-13'],
    [
      'csv',
      'd\n03/11/2025\n',
      'd\n03/13/2025 01:00:00 PM\n03/14/2025 01:00:00 PM\n',
      '2025-03-11 00:00:00,2025-03-13 13:00:00,2025-03-14 13:00:00',
    ],
    ['jsonl', '{"d":"03-11-2025"}\n', '{"d":"03-13-2025"}\n', '2025-03-11,2025-03-13'],
  ])('reads %s with %j as %j proves', async (kind, unclear, clear, days) => {
    write({ [`a.${kind}`]: unclear, [`b.${kind}`]: clear });
    expect((await read()).join()).toBe(days);
  });

  it('reads each file in the format that it proves itself', async () => {
    write({ 'a.csv': 'd\n13/03/2025\n', 'b.csv': 'd\n03/14/2025\n', 'c.csv': 'd\n2025-03-15\n' });
    expect(await read()).toEqual(['2025-03-13', '2025-03-14', '2025-03-15']);
  });

  it.each([
    ['a.csv', 'd,n\n03/01/2025,1\n04/01/2025,2\n', '%m/%d/%Y'],
    ['a.csv', 'd,n\n03/01/25,1\n04/01/25,2\n', '%m/%d/%y'],
    ['a.csv', 'd,n\n03/01/2025 10:00,1\n04/01/2025 11:00,2\n', '%m/%d/%Y'],
    ['a.jsonl', '{"d":"03-01-2025","n":1}\n{"d":"04-01-2025","n":2}\n', '%m-%d-%Y'],
  ])(
    'fails only for the column whose dates fit two formats, until one is given: %s %j',
    async (name, text, dateformat) => {
      write({ [name]: text });
      await expect(read()).rejects.toThrow(/column "d".*03.01.*dateformat/);
      expect(await linesOf(`SELECT sum(n) FROM (${(await queriesOf()).join()})`)).toEqual(['3']);
      const query = (await queriesOf({ options: { dateformat } })).join();
      expect(await linesOf(`SELECT month(d) FROM (${query})`)).toEqual(['3', '4']);
    },
  );

  it("takes a proof from beyond DuckDB's sample", async () => {
    write({ 'a.csv': `d\n${'03/11/2025\n'.repeat(30_000)}03/13/2025\n` });
    expect(new Set(await read())).toEqual(new Set(['2025-03-11', '2025-03-13']));
  });
});

it('counts the rows of a file whose first column has ambiguous dates', async () => {
  write({ 'a.csv': 'd,n\n03/01/2025,1\n04/01/2025,2\n' });
  const tables = tablesOf({});
  await tables.describe('t', undefined);
  const query = await tables.provide('t', [{ table: 't', columns: [], conditions: [] }], [0, 1]);
  expect(await linesOf(`SELECT count(*) FROM (${query})`)).toEqual(['2']);
});

describe('a large file that grows', () => {
  const rows = (day: string): string => `d,text\n${`${day},${'x'.repeat(200)}\n`.repeat(85_000)}`;
  const days = async (): Promise<string[]> =>
    linesOf(`SELECT DISTINCT d FROM (${(await queriesOf()).join()}) ORDER BY d`);

  it('is not sniffed again, and its new rows may prove the format of its dates', async () => {
    write({ 'a.csv': rows('03/11/2025') }, 0);
    await expect(days()).rejects.toThrow('dateformat');
    const run = vi.spyOn(session, 'run');
    appendFileSync(pathOf('a.csv'), '03/13/2025,x\n');
    age('a.csv', 0);
    expect(await days()).toEqual(['2025-03-11', '2025-03-13']);
    const asked = run.mock.calls.map(([text]) => text).filter((text) => !text.startsWith('SELECT DISTINCT'));
    expect(asked.filter((text) => text.includes('sniff_csv') || text.includes('a.csv'))).toEqual([]);
  });

  it('counts the line that does not fit from the beginning of the file', async () => {
    write({ 'a.csv': `${rows('2025-03-11')}2025-03-11,x,y\n` }, 0);
    await expect(days()).rejects.toThrow(`${pathOf('a.csv')} does not fit the table "t" as CSV: line 85002 is`);
  });

  it('is not read again by another process of the node', async () => {
    write({ 'a.csv': rows('2025-03-11') });
    const list = await tablesOf({}).list('t');
    // This process remembers nothing for another directory.
    renameSync(join(root, 'data'), join(root, 'moved'));
    const run = vi.spyOn(session, 'run');
    expect(await tablesOf({ dataDir: 'moved' }).list('t')).toEqual(list);
    expect(run).not.toHaveBeenCalled();
  });

  it('is hashed only once for each statement', async () => {
    const text = `k,n\n${'a,100\n'.repeat(20_000)}`;
    write({ 'a.csv': text });
    await queriesOf();
    const update = vi.spyOn(Hash.prototype, 'update');
    for (const line of ['b,1\n', 'c,2\n']) {
      appendFileSync(pathOf('a.csv'), line);
      await queriesOf();
    }
    const bytes = update.mock.calls.reduce((sum, [data]) => sum + data.length, 0);
    expect(Math.round(bytes / text.length)).toBe(2);
  });

  it('is analysed again if a cell in its middle has changed too', async () => {
    const half = 'a,100\n'.repeat(10_000);
    write({ 'a.csv': `k,n\n${half}a,100\n${half}` });
    await queriesOf();
    write({ 'a.csv': `k,n\n${half}a,9.5\n${half}a,1\n` });
    expect(await linesOf(`SELECT sum(n) FROM (${(await queriesOf()).join()})`)).toEqual(['2000010.5']);
  });

  it('is sniffed again if it was written anew', async () => {
    write({ 'a.csv': rows('13/11/2025') }, 0);
    await days();
    write({ 'a.csv': `${rows('2025-03-11')}2025-03-13,x\n` }, 0);
    expect(await days()).toEqual(['2025-03-11', '2025-03-13']);
  });
});

describe('kinds of files', () => {
  it('matches columns by name, whatever the dialect, and keeps the order of files and lines', async () => {
    write({ '1.csv': 'a,b\n1,\n2,\n', '2.csv': 'B;a\n7;3\n', '3.csv': 'a,b\n', '4.csv': '', '5.csv': 'c,a\nx,4\n' });
    expect(await read()).toEqual(['1 null null', '2 null null', '3 7 null', '4 null x']);
    const [query] = await queriesOf();
    expect(await linesOf(`SELECT list(a), sum(b) FROM (${query}) GROUP BY a > 0`)).toEqual(['[1, 2, 3, 4] 7']);
  });

  it('reads JSON of any form, with the fields of all files', async () => {
    write({
      'a.json': '[{"n":1,"o":{"x":1}}]',
      'b.jsonl': '{"n":2.5,"o":null}\n',
      'c.ndjson.gz': gzipSync('{"o":{"y":"2"}}\n'),
      'd.jsonl': '',
    });
    expect(await read()).toEqual(await linesOf(`FROM read_json('${pathOf('*')}', union_by_name = true)`));
  });

  it.each([
    '{"json":{"x":1}}',
    '{"id":1,"Id":5}',
    '1',
    '{"a":"13-03-2025","b":"2025-03-13","o":{"t":"2025-03-13 13:00:00"}}',
    '{"n":1}\n{"n":',
  ])('reads %j as DuckDB does', async (line) => {
    write({ 'a.jsonl': `${line}\n` });
    const one = await linesOf(`FROM read_json('${pathOf('a.jsonl')}', ignore_errors = ${line.includes('\n')})`);
    expect(await read({ options: { ignore_errors: line.includes('\n') } })).toEqual(one);
  });

  it.each([
    ['2', ['1', '2']],
    ['"x"', ['1', '"x"']],
  ])('makes one column of keys that differ between files only in case: %s', async (value, rows) => {
    write({ 'a.jsonl': '{"userId":1}\n', 'b.jsonl': `{"userID":${value}}\n` });
    expect(await read()).toEqual(rows);
  });

  it.each([
    'a;b\nv,w;"x;""y""z"\n',
    "a,b\n'x',1\n'y,z',2\n",
    'a,b\n"x\\"y",1\n',
    '# note\n# more\na,b\n1,2\n3,4\n',
    'Sales, 2024\nitem;price\nlamp;a,b\ndesk;c\n',
    'a\tb\n"x" y\t1\n5"\t2\n',
    'a\tb\nc\td\ne\t"f\n',
    'a,b\n "x",1\n"y" ,2\n',
    'a|b\r\n1|2\r\n',
  ])('finds the dialect of %j that DuckDB finds', async (text) => {
    write({ 'a.csv': text });
    expect(await read()).toEqual(await linesOf(`FROM read_csv('${pathOf('a.csv')}')`));
  });

  it('finds a field of other JSON files after the sample of one', async () => {
    write({ 'y=1/a.jsonl': `${'{"a":1}\n'.repeat(30_000)}{"a":2,"err":"x"}\n`, 'y=2/b.jsonl': '{"a":3,"err":"y"}\n' });
    const rows = await read({ options: { filename: true } });
    expect(rows.slice(-2)).toEqual([`2 x ${pathOf('y=1/a.jsonl')} 1`, `3 y ${pathOf('y=2/b.jsonl')} 2`]);
  });

  it('takes a file with an unknown extension for Parquet, unless the table states its format', async () => {
    write({
      'a.csv': 'n\n1\n',
      'codes.txt': 'k,meaning\na,first\n',
      'about.json': '{"n":2}',
      'b.data': await parquet('SELECT 3 AS n'),
      'c.log': '{"n":4}\n',
    });
    expect(await read({ path: pathOf('*.data') })).toEqual(['3']);
    expect(await read({ path: pathOf('*.log'), format: 'json' })).toEqual(['4']);
    await expect(read({ path: pathOf('a*') })).rejects.toThrow('has csv and json files');
  });

  it.each(['csv', 'jsonl', 'parquet'])('reads Hive partitions of %s, also those of NULL', async (kind) => {
    const content = { csv: 'n\n1\n', jsonl: '{"n":1}\n' }[kind] ?? (await parquet('SELECT 1 AS n'));
    for (const [at, year] of ['2024', 'NULL', '__HIVE_DEFAULT_PARTITION__'].entries())
      write({ [`year=${year}/a.${kind}`]: content }, at * 60);
    expect(await read()).toEqual(['1 2024', '1 null', '1 null']);
  });

  it.each(['csv', 'jsonl', 'parquet'])('keeps the rows of %s whose columns are all null', async (kind) => {
    const content = { csv: 'a,b\n,\n', jsonl: '{"a":null,"b":null}\n' }[kind];
    write({ [`a.${kind}`]: content ?? (await parquet('SELECT NULL AS a, NULL AS b')) });
    expect(await read()).toEqual(['null null']);
  });

  it('refuses a URL by name, without its secrets', async () => {
    await expect(read({ path: 's3://me:secret@bucket/*.csv?key=secret' })).rejects.toThrow('URL s3://bucket/*.csv;');
  });
});

describe('a file that does not fit', () => {
  const clean = 'city,n\nOslo,1\nBern,2\n';

  it.each([
    ['a comma too many', 'city,n\nRom,1\nParis, TX,2\nGraz,3\n', /line 3 is Paris, TX,2/, { ignore_errors: true }],
    ['a comma too many at its end', 'city,n\nRom,1\nParis, TX,2\n', /line 3 is Paris/, { ignore_errors: true }],
    ['a short line', 'city,n\nRom,1\nParis\nGraz,3\n', /line 3 is Paris/, { null_padding: true }],
    ['a second header', 'city,n\nRom,1\ncity,n,m\nGraz,3,4\n', /line 3 is city/, { ignore_errors: true }],
    ['a comment', 'city,n\nRom,1\n# note\nGraz,3\n', /line 3 is # note/, { comment: '#' }],
    ['two kinds of line ends', 'city,n\r\nRom,1\nGraz,3\r\n', /line ends/, { strict_mode: false }],
    ['Latin-1', Buffer.from('city,n\nKöln,1\n', 'latin1'), /line 2/, { encoding: 'latin-1' }],
    ['no header', 'Rom,1\nGraz,3\n', /shares no column/, { union_by_name: true }],
    ['a title', 'Sales,\ncity,n\nRom,1\n', /without a name/, { skip: 1 }],
    ['a comma too many in a last line', 'city,n\nRom,1\nParis, TX,2', /line 3 is Paris/, { ignore_errors: true }],
    ['a row that may be a header', 'Rom,$1.50\nGraz,$3.10\n', /a header or a row/, { header: false }],
    ['weeks as names', 'city,1,2,3\nRom,10,20,30\n', /a header or a row/, { header: true }],
    ['months as names', 'city,202412,202501\nRom,10,20\n', /a header or a row/, { header: true }],
    ['the names of pandas', ',0,1\n0,1.5,2.5\n1,3.5,4.5\n', /a header or a row/, { header: true }],
    ['amounts like years', 'rent,2000,2010\nfood,300,320\n', /a header or a row/, { header: false }],
    ['a title and an empty row', 'Sales,,\n,,\ncity,n,m\nRom,1,2\n', /skip: 2/, { skip: 2 }],
    ['spaces in only some lines', 'city, n\nRom, 1\nGraz,3\nBonn, 4\n', /line 3 is Graz/, { delim: ',' }],
    ['a header that may be a row', 'city,2024\nRom,1\nGraz,3\n', /a header or a row/, { header: true }],
  ])('fails for %s with its name, the cause and an option that helps', async (what, text, cause, options) => {
    write({ 'a.csv': clean, 'b.csv': text });
    if (what === 'no header') write({ 'c.csv': clean });
    const { message } = await read().then(
      () => new Error('It was read.'),
      (error: Error) => error,
    );
    expect(message).toMatch(cause);
    expect(message).toContain(pathOf('b.csv'));
    expect(message).toContain(Object.keys(options).join());
    expect(await read({ path: pathOf('b.csv'), options })).not.toEqual([]);
  });

  it('fails if skip ends above an empty row', async () => {
    write({ 'a.csv': 'Sales,,\n,,\ncity,item,n\nRom,lamp,1\n' });
    await expect(read({ options: { skip: 1 } })).rejects.toThrow('skip: 2');
  });

  it.each([
    ['k,t\n1,"say \\"hi\\", ok"\n', 'k,t\n2,"C:\\temp, y"\n', '2 C:\\temp, y'],
    ['k, t\n1,x\n', 'k, t\n2, y\n', '2 y'],
  ])('does not take the dialect of %j for %j', async (first, second, row) => {
    write({ 'a.csv': first, 'b.csv': second });
    expect((await read())[1]).toBe(row);
  });

  it.each([
    ['city,n,\nRom,3,\n'],
    ['city,n\nRom,3\n  '],
    ['city,n\nRom,3\n,\n,\n'],
    ['Sales\ncity;n\nRom;3\n'],
    ['\uFEFF"N","City"\r\n"3","Rom"\r\n\r\n'],
  ])('is not mistaken for %j', async (text) => {
    write({ 'a.csv': clean, 'b.csv': text });
    expect(await read()).toEqual(['Oslo 1', 'Bern 2', 'Rom 3']);
  });
});

it.each([
  ['city,2024,2025\nOslo,10,20\n', 'Oslo 10 20'],
  ['city,2025,2024\nOslo,1.5,N/A\nRom,2.5,3\n', 'Oslo 1.5 N/A|Rom 2.5 3'],
  ['Oslo,2024,2025\nRom,2020,2021\n', 'Oslo 2024 2025|Rom 2020 2021'],
  ['1,2,3\n4,5,6\n', '1 2 3|4 5 6'],
  ['id, city, v\n1, Oslo, 2.5\n2, "Paris, TX", 3\n3, , 4\n', '1 Oslo 2.5|2 Paris, TX 3|3 null 4'],
  ['id, city\n1,Oslo\n', '1 Oslo'],
  ['firm,n\nShell,1\nBP,2\nTotal,3\n', 'Shell 1|BP 2|Total 3'],
  ['id,v,\n1,2,\n2,3,check\n', '1 2 null|2 3 check'],
  ["id,town,v\n1,'s-Hertogenbosch,5\n2,Ede,6\n3,Kings',7\n", "1 's-Hertogenbosch 5|2 Ede 6|3 Kings' 7"],
  ["id,town\n1,'a,b'\n", '1 a,b'],
  ['id\tt\tv\n1\t"Hi\t5\n2\tx\t6\n3\tbye"\t7\n', '1 "Hi 5|2 x 6|3 bye" 7'],
  ['id\tt\n1\t"a\nb"\n', '1 a\nb'],
  ['1;1,50\n2;2,50\n', '1 1.5|2 2.5'],
  ['Name, Vorname;Betrag\nMeier;1,50\nKunz;2,50\n', 'Meier 1.5|Kunz 2.5'],
  ['k;n;lat\na;1,250;52.52\n', 'a 1,250 52.52'],
])('the file %j has the rows %j', async (text, rows) => {
  write({ 'a.csv': text });
  expect((await read()).join('|')).toBe(rows);
});

describe('the type of a column', () => {
  const last = async (): Promise<string | undefined> => (await linesOf((await queriesOf()).join())).at(-1);

  it.each([
    ['10', '19.49', '19.49'],
    ['10', '007', '007'],
    ['10', '"1,234.5"', '1234.5'],
    ['10', '12345678901234567890123', '12345678901234567890123'],
    ['', '5', '5'],
    ['2025-03-01', '2025-03-01 10:00', '2025-03-01 10:00:00'],
    ['x', '"a,b"', 'a,b'],
    ['10', ' ', 'null'],
  ])('of CSV holds for %s in 30,000 rows, and then %s', async (usual, odd, value) => {
    write({ 'a.csv': `k,v\n${`a,${usual}\n`.repeat(30_000)}b,${odd}\n` });
    expect(await last()).toBe(`b ${value}`);
  });

  it.each([
    ['{"v":10}', '{"v":19.49}', '19.49'],
    ['{"v":"2025-03-01"}', '{"v":""}', 'null'],
    ['{"v":null}', '{"v":"hot"}', 'hot'],
    ['{"v":1}', '{"v":1,"w":2}', '1 2'],
    ['{"v":{"a":1}}', '{"v":{"a":1.5,"b":2}}', "{'a': 1.5, 'b': 2}"],
  ])('of JSON holds for %s in 30,000 rows, and then %s', async (usual, odd, value) => {
    write({ 'a.jsonl': `${`${usual}\n`.repeat(30_000)}${odd}\n` });
    expect(await last()).toBe(value);
  });

  it('is found for each of 250 fields of JSON', async () => {
    const numbers = Array.from({ length: 250 }, (_, at) => at);
    write({ 'a.jsonl': `${JSON.stringify(Object.fromEntries(numbers.map((at) => [`f${at}`, at])))}\n` });
    expect(await last()).toBe(numbers.join(' '));
  });

  it.each([
    ['19,90|1.249,5|-3', '19.9|1249.5|-3'],
    ['1\u00a0234,5|1,2E+03', '1234.5|1200'],
    ["1,234.5|1'000|(7.25)|3-|−4|１２．５", '1234.5|1000|-7.25|-3|-4|12.5'],
    ['$1,200.50|-$4|($2.25)', '1200.5|-4|-2.25'],
    ['12,50 €|1.200 €', '12.5|1200'],
    [' 12 |7', '12|7'],
    ['01234|80331', '01234|80331'],
    ['+4915112345678|12', '+4915112345678|12'],
    ['1.2.10|1.2.9', '1.2.10|1.2.9'],
    ['31.01.2024|1.2.2024|2024-03-01', '2024-01-31|2024-02-01|2024-03-01'],
    ['01/01/2024|02/02/2024', '2024-01-01|2024-02-02'],
    ['2024/01/31| 2024-02-01 ', '2024-01-31|2024-02-01'],
    ['01/31/2025|02/30/2025', '01/31/2025|02/30/2025'],
    ['2/29/24|12/31/24', '2024-02-29|2024-12-31'],
    ['1/31/24|2/1/24', '2024-01-31|2024-02-01'],
    ['31 Jan 2024|1-FEB-2024|3 March 2024', '2024-01-31|2024-02-01|2024-03-03'],
    ['Jan 31, 2024 1:05 PM|May 1, 2024', '2024-01-31 13:05:00|2024-05-01 00:00:00'],
    ['31/01/2024 08:15:00.25', '2024-01-31 08:15:00.25'],
    ['+3.400,50|-3,20|+80', '3400.5|-3.2|80'],
    ['9| |10', '9|null|10'],
    ['31.01.25|03.02.25', '2025-01-31|2025-02-03'],
    ['31/01/25|03/02/25', '2025-01-31|2025-02-03'],
    ['01.02.2025|01.03.2025', '2025-02-01|2025-03-01'],
    ['2025-01-31 10:00:00,123', '2025-01-31 10:00:00.123'],
    ['1:05 PM|9:30 am|14:00', '13:05:00|09:30:00|14:00:00'],
  ])('reads the cells %s as %s', async (cells, values) => {
    write({ 'a.csv': `k;v\n${cells.replaceAll(/[^|]+\|?/g, (cell) => `k;${cell.replace('|', '')}\n`)}` });
    expect((await read()).map((row) => row.slice(2)).join('|')).toBe(values);
  });

  it.each(['2025-01-31 05:00:00 -0500', '2025-01-31 10:00:00 +00:00', '2025-01-31 11:00:00 CET', '2025-01-31T10:00Z'])(
    'is an instant for %s',
    async (cell) => {
      write({ 'a.csv': `k,v\na,${cell}\nb,2025-01-31T10:00:00Z\n` });
      const query = `SELECT DISTINCT v = TIMESTAMPTZ '2025-01-31 10:00:00Z' FROM (${(await queriesOf()).join()})`;
      expect(await linesOf(query)).toEqual(['true']);
    },
  );

  it.each([
    ['unclear', 600, 0],
    ['text', 0, 600],
  ])('is %s by all its rows, whatever the first ones are', async (verdict, pending, numbers) => {
    const rest = Array.from({ length: 5000 }, (_, at) => (numbers > 0 ? `word ${at} x\n` : `${at}\n`));
    write({ 'a.csv': `v\n${'pending\n'.repeat(pending)}${'7\n'.repeat(numbers)}${rest.join('')}` });
    const { cells = [] } = await tablesOf({}).list('t');
    expect(culpritOf(cells) ? 'unclear' : 'text').toBe(verdict);
  });

  it.each([
    ['007', '12', 'digits'],
    ['007', 'M', 'plain'],
    ['N/A', '2025-01-31', 'plain'],
    ['N/A', '10.00', undefined],
  ])('knows from %s, 5,000 whole numbers and %s that its notation is %s', async (first, odd, notation) => {
    write({ 'a.csv': `k,v\na,${first}\n${'a,10\n'.repeat(5000)}a,${odd}\n` });
    const { cells = [] } = await tablesOf({}).list('t');
    expect(commonNotation(cells.slice(1))).toBe(notation);
  });

  it('has a comma for thousands if another column of its file has a decimal point', async () => {
    write({ 'a.csv': 'n,v\n"1,200",1.5\n' });
    expect(await read()).toEqual(['1200 1.5']);
  });

  it('is a date for ISO beside a file in the given dateformat', async () => {
    write({ 'a.csv': 'k,d\na,2025-03-01\n', 'b.csv': 'k,d\nb,03/02/2025\n' });
    expect(await read({ options: { dateformat: '%m/%d/%Y' } })).toEqual(['a 2025-03-01', 'b 2025-03-02']);
  });

  it('is a number for decimal commas beside a file with decimal points', async () => {
    write({ 'a.csv': 'k,v\na,1.125\n', 'b.csv': 'k;v\nb;1,5\n', 'c.csv': 'k;v\nc;1.200\n' });
    expect(await read()).toEqual(['a 1.125', 'b 1.5', 'c 1200']);
  });
});

describe('a folder', () => {
  it('is read with its rotations and its text files, and without what holds no table', async () => {
    write({
      'a.csv': 'k,n\na,1\n',
      'a.csv-2025-03-01': 'k,n\nb,2\n',
      'a.csv.2.gz': gzipSync('k,n\nc,3\n'),
      'b.txt': 'k\tn\nd\t4\n',
      'about.json': '{"n":2}',
      'notes.txt': 'Sales, by day.\nAsk Ann.\n',
      README: 'k,n\n',
    });
    expect(await read()).toEqual(['a 1', 'b 2', 'c 3', 'd 4']);
  });

  it('does not skip a text file whose header is below a title', async () => {
    write({ 'a.csv': 'k,n\na,1\n', 'b.txt': 'Sales,\nk,n\nb,2\n' });
    await expect(read()).rejects.toThrow(/b\.txt.*skip: 1/);
  });

  it('may have only text files', async () => {
    write({ 'a.txt': 'k\tn\na\t1\n', 'notes.txt': 'Ask Ann.\n' });
    expect(await read()).toEqual(['a 1']);
  });

  it.each(['b.jsonl', 'b.json', 'b.log'])('is refused for %s beside CSV, unless it states its format', async (name) => {
    write({ 'a.csv': 'n\n1\n', [name]: '{"n":2}\n{"n":3}\n' });
    await expect(read()).rejects.toThrow(`${pathOf(name)} beside csv files`);
    expect([await read({ format: 'csv' }), await read({ format: 'json' })]).toEqual([['1'], ['2', '3']]);
  });

  it.each([
    ['_delta_log/0.json', ''],
    ['_delta_log/0.json', 'data/*.parquet'],
    ['metadata/v1.metadata.json', 'data'],
    ['.hoodie/hoodie.properties', '**/*.parquet'],
  ])('is refused if it has the log %s, as %j', async (log, path) => {
    write({ [log]: '{}', 'data/a.parquet': await parquet('SELECT 1 AS n') });
    await expect(read({ path: pathOf(path) })).rejects.toThrow('some of its files may be outdated');
  });
});

describe('options', () => {
  it('gives them to the reader of each file', async () => {
    write({ 'a.csv': 'Sales\nzip;price;day\n01;1,5;03/11/2025\n' });
    write({ 'b.csv': 'Sales\nprice;day\nN/A;03/12/2025\n' }, 0);
    const options = { skip: 1, sep: ';', decimal_separator: ',', nullstr: ['N/A'], dateformat: '%m/%d/%Y' };
    expect(await read({ options: { ...options, types: { zip: 'INTEGER' }, filename: true } })).toEqual([
      `1 1.5 2025-03-11 ${pathOf('a.csv')}`,
      `null null 2025-03-12 ${pathOf('b.csv')}`,
    ]);
  });

  it.each([
    { columns: { k: 'VARCHAR', n: 'INTEGER' }, auto_detect: false, header: true },
    { names: ['x', 'y'] },
    { types: ['VARCHAR', 'DOUBLE'] },
    { all_varchar: true, normalize_names: true },
    { null_padding: true, strict_mode: false, ignore_errors: true, sample_size: -1, max_line_size: 10_000_000 },
    { header: false, quote: '"', escape: '"', comment: '#', encoding: 'latin-1', compression: 'none', parallel: false },
  ])('reads as DuckDB does with %j', async (options) => {
    write({ 'a.csv': 'K 1,n\nä,1\nb,2\n' });
    const spelled = Object.entries(options).map(
      ([name, to]) =>
        `${name} = ${JSON.stringify(to)
          .replaceAll(/(?<!\\)"/g, "'")
          .replace('\\', '')}`,
    );
    const one = `FROM read_csv('${pathOf('a.csv')}', ${spelled.join()})`;
    expect(await read({ options })).toEqual(await linesOf(one));
    expect(await session.describe((await queriesOf({ options })).join())).toEqual(await session.describe(one));
  });

  it.each(['store_rejects', 'rejects_table', 'encryption_config', 'delim = 1) --'])('refuses %s', (name) => {
    expect(() => declareTables({ files: { t: { path: 't', options: { [name]: 'x' } } } })).toThrow(
      `cannot have the option "${name}"`,
    );
  });

  it('refuses a list whose type is more than a type', async () => {
    write({ 'a.csv': 'n\n1\n' });
    const list = { ...(await tablesOf({}).list('t')), columns: [{ name: 'n', type: 'INT) AS n, CAST(1 AS INT' }] };
    const tables = tablesOf({}, [{ table: 't', list }]);
    await tables.describe('t', undefined);
    await expect(tables.provide('t', [], [0, 1])).rejects.toThrow('is no type');
  });
});

describe('shares', () => {
  it('splits a large Parquet file by its row groups, and keeps each row once', async () => {
    write({ 'a.parquet': await parquet('SELECT range AS n, hash(range) AS h FROM range(1_000_000)') });
    const shares = shareCount(await tablesOf({}).list('t'));
    expect(shares).toBe(3);
    let next = 0;
    for (const query of await queriesOf({ shares })) {
      const [first, count] = (await linesOf(`SELECT min(n), count(*) FROM (${query})`)).join().split(' ').map(Number);
      expect(first).toBe(next);
      expect(count).toBeGreaterThan(200_000);
      next += count as number;
    }
    expect(next).toBe(1_000_000);
  });

  it('makes one share of a thousand small files', async () => {
    const content = await parquet('SELECT 1 AS n');
    for (let at = 0; at < 1000; at++) write({ [`${at}.parquet`]: content });
    expect(shareCount(await tablesOf({}).list('t'))).toBe(1);
  });

  it('asks DuckDB once about each further small file with the same header', async () => {
    for (let at = 0; at < 20; at++) write({ [`${at}.csv`]: `k,n\na,${at}\n` });
    const run = vi.spyOn(session, 'run');
    await tablesOf({}).list('t');
    expect(run.mock.calls.length).toBeLessThan(25);
  });

  it('asks DuckDB nothing about files that it has seen, and sniffs only one that has changed', async () => {
    write({ 'a.csv': 'k,n\na,1\n', 'b.csv': 'k,n\nb,2\n' });
    await queriesOf();
    const run = vi.spyOn(session, 'run');
    await queriesOf({ shares: 3 });
    expect(run).not.toHaveBeenCalled();
    appendFileSync(pathOf('b.csv'), 'c,3\n');
    await queriesOf({ shares: 3 });
    expect(run.mock.calls.filter(([text]) => text.includes('sniff_csv'))).toHaveLength(1);
  });

  it('refuses a list that lacks a file which this node had long before', async () => {
    write({ 'here/a.csv': 'n\n1\n', 'there/a.csv': 'n\n1\n', 'there/b.csv': 'n\n2\n' });
    const list = await tablesOf({ path: pathOf('here') }).list('t');
    const tables = tablesOf({ path: pathOf('there') }, [{ table: 't', list, listedAt: Date.now() + 60_000 }]);
    await expect(tables.describe('t', undefined)).rejects.toThrow('If each node has its own files');
  });

  it('finds the files of a list where this node has them', async () => {
    write({ 'here/a.csv': 'n\n1\n', 'there/a.csv': 'n\n2\n' });
    const list = await tablesOf({ path: pathOf('here/*.csv') }).list('t');
    const tables = tablesOf({ path: pathOf('there/*.csv') }, [{ table: 't', list }]);
    await tables.describe('t', undefined);
    expect(await linesOf(await tables.provide('t', [], [0, 1]))).toEqual(['2']);
  });
});
