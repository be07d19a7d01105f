import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Reading } from './table.ts';
import { readRows } from './read-rows.ts';
import type { Row } from './row.ts';

let dir = '';
beforeAll(async () => void (dir = await mkdtemp(join(tmpdir(), 'muster-rows-'))));
afterAll(() => rm(dir, { recursive: true }));

async function read(content: string | Uint8Array, reading: Partial<Reading> = {}): Promise<Row[]> {
  const file = join(dir, 'rows');
  await writeFile(file, content);
  return readRows(file, { key: 'id', ...reading });
}

const rows = [
  { id: 1, name: 'Köln', price: 12.5 },
  { id: 2, name: 'a, "b"\nc', price: 1200 },
];
const csv = 'id,name,price\n1,Köln,12.5\n2,"a, ""b""\nc",1200\n';

describe('JSON rows', () => {
  it.each([
    ['one object a line, with blank lines, CRLF and a byte order mark', '\uFEFF{"id":1}\r\n\r\n{"id":"two"}'],
    ['a list', '[{"id":1},{"id":"two"}]'],
    ['a list that is spread over lines', '[\n  {\n "id": 1\n },\n {"id": "two"}\n]\n'],
    ['a list in an answer of a service', '{"next": null, "data": [{"id":1},{"id":"two"}]}'],
    ['such an answer with an id and a newline', '{"id": "page", "data": [{"id":1},{"id":"two"}]}\n'],
  ])('are read from %s', async (_, text) => {
    expect(await read(text)).toEqual([{ id: 1 }, { id: 'two' }]);
  });

  it('are read from a file with one row', async () => {
    expect(await read('{"id":1}')).toEqual([{ id: 1 }]);
  });

  it.each([
    ['{"id":1}\n\n{"id":', /line 3: this is no JSON: /],
    ['[{"id":1234567890123456789}]', /row 1: the "id" of about \d+ has too many digits/],
    ['{"id":1}\n[1]', /line 2: this is no JSON object, but an array\.$/],
    [
      '{"id":1}\n{"name":"x"}',
      /line 2: the row has no field "id"\. Name a field with a text or number in every row: name\.$/,
    ],
    ['{"id":null}\n{"id":1}', /line 1: the row has null as its "id"/],
    ['[{"id":1},{"name":"x"}]', /row 2: the row has no field "id"/],
    ['{"a":[{}],"b":[{}]}', /has 2 lists: a, b\. Save the rows as one list/],
    ['# rows\n{"id":1}', /line 1: this is no JSON: /],
    ['\n\n', /no column "id"; it is empty/],
    ['[]', /has no rows\.$/],
  ])('%j is refused with a sentence that names the place', async (text, sentence) => {
    await expect(read(text)).rejects.toThrow(sentence);
  });
});

describe('a table', () => {
  it.each([
    ['commas', csv],
    ['semicolons and decimal commas', 'id;name;price\n1;Köln;12,5\n2;"a, ""b""\nc";1200\n'],
    ['tabs', 'id\tname\tprice\n1\tKöln\t12.5\n2\t"a, ""b""\nc"\t1200\n'],
    [
      'CRLF, spaces around cells and empty columns',
      'id , name,price,,\r\n1, Köln ,12.5,,\r\n2,"a, ""b""\nc",1200,,\r\n',
    ],
    ['a title, a note with the separator in it and an empty line above', `Prices\n"of 2024, in €"\n\n${csv}`],
    ['empty lines between and below', csv.replace('\n2', '\n\n,,\n2').concat('\n,,\n')],
    ['a first line that names the separator', `sep=,\r\n${csv}`],
  ])('is read with %s', async (_, text) => {
    expect(await read(text)).toEqual(rows);
  });

  it.each([
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${csv}`)],
    ['UTF-16 with a byte order mark', Buffer.from(`\uFEFF${csv}`, 'utf16le')],
    ['UTF-16 without one', Buffer.from(csv, 'utf16le')],
    ['the Western charset of Windows', Buffer.from(csv, 'latin1')],
    ['gzip', gzipSync(csv)],
  ])('is read from %s', async (_, bytes) => {
    expect(await read(bytes)).toEqual(rows);
  });

  it.each([
    ['1.234,5', '7', 1234.5, 7],
    ['1 234,5', '', 1234.5, undefined],
    ["1'234.5", 'NA', 1234.5, undefined],
    ['00123', '7', '00123', '7'],
    ['12345678901234567890', '7', '12345678901234567890', '7'],
    ['2024-01-02', '3', '2024-01-02', '3'],
    ['-0.5', '1e3', -0.5, 1000],
    ['$4.50', '#DIV/0!', 4.5, undefined],
    ['−310.1', '–7', -310.1, -7],
    ['(310.1)', '($1,200.50)', -310.1, -1200.5],
    ['310,1-', '1.200,5- €', -310.1, -1200.5],
    ['-$4.50', '$(4.50)', -4.5, -4.5],
    ['３１０．１', '－７', 310.1, -7],
    ['００１２３', '7', '００１２３', '7'],
    ['10²', '7', '10²', '7'],
    ['(-3)', '-3-', '(-3)', '-3-'],
    ['E5', 'E6', 'E5', 'E6'],
  ])('has a number or a text in a column with %j and %j', async (one, two, first, second) => {
    const read1 = await read(`id;value\n1;${one}\n2;${two}\n`);
    expect(read1).toEqual([{ id: 1, value: first }, second === undefined ? { id: 2 } : { id: 2, value: second }]);
  });

  it.each(['{"ID":1}\n', '[{"ID":1}]'])('has its key in any case, also as JSON: %s', async (text) => {
    expect(await read(text)).toEqual([{ ID: 1 }]);
  });

  it('rounds no amount that has too many digits for a number', async () => {
    const rows = await read('id,price\n1,4\n2,"-12,345,678,901,234,567.89"\n3,6\n');
    expect(rows[1]).toEqual({ id: 2, price: '-12,345,678,901,234,567.89' });
  });

  it('keeps a text that stands among numbers', async () => {
    const values = (await read('id,price\n1,4\n2,about 5\n3,6\n')).map(({ price }) => price);
    expect(values).toEqual([4, 'about 5', 6]);
  });

  it('says which cells are no numbers in a column of numbers, and nothing about other columns', async () => {
    const said: string[] = [];
    await read('id,price,room\n1,4,a\n2,about 5,b\n3,6,3\n4,n/a,c\n5,7,d\n6,8%,e\n', {
      warn: (text) => said.push(text),
    });
    expect(said.map((text) => text.replace(/^.*?: /, ''))).toEqual([
      'the column "price" has mostly numbers, but "about 5" in line 3, "8%" in line 7 are no numbers and stay text.',
    ]);
  });

  it.each([
    ['1.234 2.125 3.375 "1,5"', /"1\.234" is read as 1234, because of "1,5" in line 5\. .*--decimal \./],
    ['10 20 30.5 05', /stays text, because "05" in line 5 would change/],
    ['1.5 2.5 1000000000000000', /stays text, because "1000000000000000" in line 4 would change/],
    ['1 2 3% 4%', /stays text, because "3%" in line 4, "4%" in line 5 are no numbers/],
    ['1 2 -9007199254740993', /"-9007199254740993" in line 4 is no number/],
    ['310. 12. 5. 7.5', /stays text, because "310\." in line 2, .* are no numbers/],
    ['+4915112345678 12', /stays text, because "\+4915112345678" in line 2 would change/],
    ['1234567890123456.78 1.5', /stays text, because "1234567890123456\.78" in line 2 would change/],
    ['1 2 1e999', /"1e999" in line 4 is no number/],
  ])('says what it makes of the column %s', async (cells, sentence) => {
    const said: string[] = [];
    const lines = cells.split(' ').map((cell, id) => `${id},${cell}`);
    await read(['id,value', ...lines].join('\n'), { warn: (text) => said.push(text) });
    expect(said).toEqual([expect.stringMatching(sentence)]);
  });

  it.each([
    ['keys that are the same number', 'id\n1.10\n1.1\n2', [{ id: '1.10' }, { id: '1.1' }, { id: '2' }]],
    ['the key NA among numbers', 'id\n1\n2\nNA', [{ id: '1' }, { id: '2' }, { id: 'NA' }]],
    ['addresses', 'id;ip\n1;192.168.100.200', [{ id: 1, ip: '192.168.100.200' }]],
    ['the index that pandas writes', ',id,n\n0,a,1', [{ id: 'a', n: 1 }]],
    ['a header that begins with a bracket', '[nr],id\n1,a', [{ '[nr]': 1, id: 'a' }]],
    ['a row that has only its key', 'id,a,b\nx,,\ny,1,2', [{ id: 'x' }, { id: 'y', a: 1, b: 2 }]],
  ])('is read as it is meant with %s', async (_, text, expected) => {
    expect(await read(text)).toEqual(expected);
  });

  it.each([
    ['in another case', 'NAME,n\na,1\n', [{ NAME: 'a', n: 1 }]],
    ['below a title that is the key too', 'Name\nNAME,n\na,1\n', [{ NAME: 'a', n: 1 }]],
    ['above a cell that is exactly the key', 'Name,n\nname,1\n', [{ Name: 'name', n: 1 }]],
    ['beside the same name in another case', 'NAME,name\n,a\n', [{ name: 'a' }]],
  ])('has its key %s', async (_, text, expected) => {
    expect(await read(text, { key: 'name' })).toEqual(expected);
  });

  it('asks for the decimal mark where the same digits may be two numbers, and takes it', async () => {
    const text = 'id;price\n1;1.234\n2;5.678\n';
    await expect(read(text)).rejects.toThrow(
      'line 2, "price": "1.234" may be 1.234 or 1234. Say --decimal . or --decimal ,',
    );
    expect(await read(text, { decimal: ',' })).toEqual([
      { id: 1, price: 1234 },
      { id: 2, price: 5678 },
    ]);
    expect(await read(text, { decimal: '.' })).toContainEqual({ id: 1, price: 1.234 });
  });

  it.each([
    ['nr,name\n1,x\n', /no column "id"; line 1 has nr, name\.$/],
    ['ID,Id\n1,2\n', /no column "id"; line 1 has ID, Id\.$/],
    ['id,name,name\n1,x,y\n', /has two columns "name"/],
    ['id,name\n1,x,y\n', /line 2: "y" stands in a column without a name\.$/],
    ['id,a,b\n1,x,y\nSource: somebody\n', /line 3: only "Source: somebody" stands here/],
    ['id,a,b\n1,x,y\nSource: somebody,,\n', /line 3: only "Source: somebody" stands here/],
    ['id,a,b\n1,x,y\n,sum,3\n', /line 3: the row has nothing as its "id"\. Delete the line if it is a sum/],
    ['id,a,b\n1,x,y\nTotal,,3\n', /line 3: the row has "Total" as its "id"\. Delete the line/],
    ['id,name\n1,"x\n2,y\n', /cannot be read as a table: Quote Not Closed/],
    ['id,name\n', /has no rows\.$/],
  ])('%j is refused with a sentence that names the place', async (text, sentence) => {
    await expect(read(text)).rejects.toThrow(sentence);
  });
});

describe('a file whose key was not given', () => {
  it.each([
    ['Sales of 2025\nCity;Sales\nBern;1\n', /say with --key which column names a row; line 2 has City, Sales\.$/],
    ['Sales of 2025;\n;\nCity;Sales\nBern;1\n', /line 3 has City, Sales\.$/],
    ['{"city":"Bern","sales":1}\n', /row 1: say with --key which field names a row; this one has city, sales\.$/],
  ])('%j is refused with the names to choose from', async (text, sentence) => {
    await expect(read(text, { key: undefined })).rejects.toThrow(sentence);
  });
});

describe('a file', () => {
  it('that is missing, a directory, a workbook or damaged is refused with a sentence', async () => {
    await expect(readRows('missing.csv', { key: 'id' })).rejects.toThrow('There is no file missing.csv.');
    await expect(readRows(dir, { key: 'id' })).rejects.toThrow('is a directory');
    await expect(read(Buffer.from('PK\u0003\u0004and more'))).rejects.toThrow('Save the sheet as CSV');
    await expect(read(gzipSync(csv).subarray(0, 30))).rejects.toThrow('is damaged: it cannot be unpacked');
  });
});
