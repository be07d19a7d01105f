import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as api from '@duckdb/node-api';
import type { JobContext } from '@muster/worker/jobs';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Declaration } from './declaration.ts';
import { declareTables } from './declare.ts';
import { Session } from './engine.ts';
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
  readonly options?: ReaderOptions;
  readonly shares?: number;
  /** Runs between the listing and the shares. */
  readonly meanwhile?: () => void;
}

function tablesOf({ path = pathOf(''), options = {} }: Situation, known?: KnownFiles[]): FileTables {
  const declaration = {
    id: JSON.stringify([path, options]),
    tables: new Map([['t', null]]),
    files: new Map([['t', { path, options: checkedOptions(options) }]]),
  };
  return new FileTables(declaration as unknown as Declaration, { tmpDir: root } as JobContext, session, known);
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
      jsonl: Buffer.from('{"n":1         }\n'),
    };
    for (const [kind, whole] of Object.entries(kinds)) {
      const path = pathOf(`*.${kind}`);
      write({ [`a.${kind}`]: whole, [`b.${kind}`]: whole.subarray(0, -10), [`c.${kind}`]: '' }, 0);
      expect(await read({ path }), kind).toEqual(['1']);
      age(`b.${kind}`, 60);
      await expect(read({ path }), kind).rejects.toThrow(`b.${kind}`);
    }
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

  it("takes a proof from beyond DuckDB's sample", async () => {
    write({ 'a.csv': `d\n${'03/11/2025\n'.repeat(30_000)}03/13/2025\n` });
    expect(new Set(await read())).toEqual(new Set(['2025-03-11', '2025-03-13']));
  });
});

describe('a large file that grows', () => {
  const rows = (day: string): string => `d,text\n${`${day},${'x'.repeat(200)}\n`.repeat(85_000)}`;
  const days = async (): Promise<string[]> =>
    linesOf(`SELECT DISTINCT d FROM (${(await queriesOf()).join()}) ORDER BY d`);

  it('is not sniffed again, and its new rows may prove the format of its dates', async () => {
    write({ 'a.csv': rows('03/11/2025') }, 0);
    expect(await days()).toEqual(['2025-11-03']);
    const run = vi.spyOn(session, 'run');
    appendFileSync(pathOf('a.csv'), '03/13/2025,x\n');
    age('a.csv', 0);
    expect(await days()).toEqual(['2025-03-11', '2025-03-13']);
    expect(run.mock.calls.filter(([text]) => text.includes('sniff_csv'))).toEqual([]);
  });

  it('is sniffed again if it was written anew', async () => {
    write({ 'a.csv': rows('03/11/2025') }, 0);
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
    '{"a":"13-03-2025","b":"2025-03-13","o":{"t":"03-13-2025 01:00:00 PM"}}',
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
    'a;b\n1,5;"x;""y""z"\n',
    "a,b\n'x',1\n'y,z',2\n",
    'a,b\n"x\\"y",1\n',
    'a,b\n# note\n1,2\n3,4\n',
    'Sales, 2024\nitem;price\nlamp;1,5\ndesk;2\n',
    'a\tb\n"x" y\t1\n5"\t2\n',
    'a\tb\nc\td\ne\t"f\n',
    'a,b\n "x",1\n"y" ,2\n',
    'a|b\r\n1|2\r\n',
    'a;b\n1;2;3\n4\n',
  ])('finds the dialect of %j that DuckDB finds', async (text) => {
    write({ 'a.csv': text });
    expect(await read()).toEqual(await linesOf(`FROM read_csv('${pathOf('a.csv')}')`));
  });

  it('finds a field of other JSON files after the sample of one', async () => {
    write({ 'y=1/a.jsonl': `${'{"a":1}\n'.repeat(30_000)}{"a":2,"err":"x"}\n`, 'y=2/b.jsonl': '{"a":3,"err":"y"}\n' });
    const rows = await read({ options: { filename: true } });
    expect(rows.slice(-2)).toEqual([`2 x ${pathOf('y=1/a.jsonl')} 1`, `3 y ${pathOf('y=2/b.jsonl')} 2`]);
  });

  it("counts a folder's JSON only if it has nothing else, and takes unknown extensions for Parquet", async () => {
    write({ 'a.csv': 'n\n1\n', 'about.json': '{"n":2}', 'b.data': await parquet('SELECT 3 AS n') });
    expect(await read()).toEqual(['1']);
    expect(await read({ path: pathOf('*.data') })).toEqual(['3']);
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

  it('asks DuckDB nothing about files that it has seen, and sniffs only one that has changed', async () => {
    write({ 'a.csv': 'n\n1\n', 'b.csv': 'n\n2\n' });
    await queriesOf();
    const run = vi.spyOn(session, 'run');
    await queriesOf({ shares: 3 });
    expect(run).not.toHaveBeenCalled();
    appendFileSync(pathOf('b.csv'), '3\n');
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
