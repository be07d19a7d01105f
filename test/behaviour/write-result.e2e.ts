// What an analyst does besides reading rows: writes a result to files, describes tables, and looks at a plan.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import type { Cluster } from 'muster';
import { describeTables, explain, query, sql, type WriteOptions } from 'muster/sql';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/analyst-jobs.mjs', import.meta.url));
const lab = new Lab({ spares: 0 });
const folder = join(lab.dir, 'files');
const env = { ...lab.env, FILES: folder };
const shards = ['a', 'b'].map((node, id) => ({ id, nodes: [node] }));
let cluster: Cluster, addresses: string[];

const fresh = (): string => fs.mkdtempSync(join(lab.dir, 'out-'));
const read = (...path: string[]): string => fs.readFileSync(join(...path), 'utf8');
const everythingIn = (dir: string): string[] => fs.readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
const rowsOf = (text: string) => query(cluster, sql.raw(text), { tables: 'files' }).toArray();
const write = (text: string, path: string, options?: WriteOptions, tables = 'tables') =>
  query(cluster, sql.raw(text), { tables }).writeTo(path, options);

async function contentOf(text: string, name: string, options?: WriteOptions): Promise<string> {
  const path = join(fresh(), name);
  await write(text, path, options);
  return read(path);
}

function put(name: string, text: string): void {
  fs.mkdirSync(dirname(join(folder, name)), { recursive: true });
  fs.writeFileSync(join(folder, name), text);
}

/** 60 MB of CSV, whose bytes take a while to arrive. */
const large = "SELECT range AS n, repeat('x', 993) AS text FROM range(100000, 160000)";

/** Resolves when the first bytes are on their way into the folder. */
function arrivalIn(dir: string): Promise<unknown> {
  const watcher = fs.watch(dir);
  return once(watcher, 'change').finally(() => watcher.close());
}

const exported = 'day;price;weight\n31/01/2025;1,5;1\n01/02/2025;2,25;12 kg\n02/02/2025;3;2\n';

beforeAll(async () => {
  put('exported/a.csv', exported);
  for (const { id } of shards) put(`days/${id}.csv`, `n,word\n${id},x\n`);
  addresses = (await lab.nodes(['a', 'b'], { jobs, env })).map(({ address }) => address);
  cluster = await lab.cluster(addresses, { shards });
  for (const { id } of shards)
    await cluster.call('run', `CREATE TABLE sales AS SELECT range AS id, range % 3 AS kind FROM range(${id}, 10, 2)`, {
      shard: id,
    });
});
afterAll(() => lab.close());

describe('writeTo', () => {
  it('writes the rows of all shards in their order, in the format that the name says', async () => {
    const path = join(fresh(), 'not/yet/there.csv');
    const rows = query(cluster, sql`SELECT id FROM sales WHERE id > ${6} ORDER BY id DESC; -- a; b`, { explain: true });
    expect(await rows.writeTo(path)).toEqual({ rows: 3, bytes: 9, files: [path] });
    expect([read(path), rows.plan?.way, rows.columns.length]).toEqual(['id\n9\n8\n7\n', 'shards', 1]);
    await expect(rows.toArray()).rejects.toThrow(/only once/);
    const text = "SELECT 1 AS a, ';' AS b";
    expect(await contentOf(text, 'a.tsv')).toBe('a\tb\n1\t;\n');
    expect(await contentOf(text, 'a.jsonl')).toBe('{"a":1,"b":";"}\n');
    expect(await contentOf(text, 'report', { format: 'csv' })).toBe('a,b\n1,;\n');
    await write(text, `${path}.gz`);
    expect(String(gunzipSync(fs.readFileSync(`${path}.gz`)))).toBe('a,b\n1,;\n');
  });

  it('writes the header of an empty result, and keeps columns with equal names', async () => {
    expect(await contentOf('SELECT id, kind AS id, 1 AS "ID" FROM sales WHERE false', 'a.csv')).toBe('id,id:1,ID:2\n');
    expect(await contentOf('FROM sales WHERE false', 'a.jsonl')).toBe('');
    const { files } = await write('FROM sales WHERE false', join(fresh(), 'a.csv'), { partitionBy: 'kind' });
    expect(files.map((file) => read(file))).toEqual(['id\n']);
  });

  it('marks text that a spreadsheet would run, also in the header, and no number', async () => {
    const text = String.raw`SELECT '=A1' AS "=h", '@x'::ENUM('@x') AS "-1", ' +x' AS c, e'\tx' AS d, '-1+1' AS e, '=b'::BLOB AS f,
      union_value(u := '=u') AS g, ['=l'] AS h, -5 AS i, -1.5 AS j, '-2.5' AS k, 'a=b' AS l, NULL::VARCHAR AS m`;
    expect(await contentOf(text, 'a.csv')).toBe(
      "'=h,-1,c,d,e,f,g,h,i,j,k,l,m\n'=A1,'@x,' +x,'\tx,'-1+1,'=b,'=u,['=l'],-5,-1.5,-2.5,a=b,\n",
    );
    expect(await contentOf(`SELECT '=A1' AS "=h"`, 'a.csv', { escapeFormulas: false })).toBe('=h\n=A1\n');
    expect(await contentOf(`SELECT '=A1' AS "=h"`, 'a.jsonl')).toBe('{"=h":"=A1"}\n');
  });

  it('writes valid JSON for NaN, and exact Parquet for large sums and intervals', async () => {
    const text = String.raw`SELECT 'nan'::DOUBLE AS a, {"NaN": ['-inf'::FLOAT, 1.5], t: 'x" NaN'} AS b, NULL::DOUBLE[] AS c`;
    expect(JSON.parse(await contentOf(text, 'a.jsonl'))).toEqual({
      a: null,
      b: { NaN: [null, 1.5], t: 'x" NaN' },
      c: null,
    });
    await write(
      "SELECT sum(9007199254740993) AS n, [1::HUGEINT] AS l, INTERVAL '-1 day' AS i",
      join(folder, 'single.parquet'),
    );
    expect(await rowsOf('FROM single')).toEqual([{ n: '9007199254740993', l: ['1'], i: '-1 day' }]);
  });

  it.each(['parquet', 'csv', 'jsonl'])(
    'keeps any value of a partition inside the folder, and reads %s back',
    async (ending) => {
      const keys = [
        '../../x',
        '..',
        'a/b',
        'a\\b',
        '',
        'NULL',
        '__HIVE_DEFAULT_PARTITION__',
        'é %*',
        '=1',
        'Oslo',
        null,
      ];
      const path = join(folder, `back/all.${ending}`);
      const statement = sql`SELECT unnest(${keys}) AS "k", generate_subscripts(${keys}, 1) + 10 AS n`;
      const { files } = await query(cluster, statement).writeTo(path, { partitionBy: 'k' });
      expect(files.filter((file) => /^k=[^/]*\/data_0\.\w+$/.test(relative(path, file)))).toHaveLength(keys.length);
      expect((await rowsOf(`SELECT k FROM ${ending} ORDER BY n`)).map(({ k }) => k)).toEqual(keys);
    },
  );

  it('reads the dates, numbers and codes of partitions back', async () => {
    const text = "SELECT DATE '2025-01-31' AS day, 7 AS n, '007' AS code, 1 AS v";
    await write(text, join(folder, 'typed'), { partitionBy: ['day', 'n', 'code'] });
    expect(await rowsOf('FROM typed')).toEqual([{ day: '2025-01-31', n: 7n, code: '007', v: 1 }]);
  });

  it('keeps the order within each of many partitions', async () => {
    const text =
      'SELECT id % 150 AS a, year(now()) > 0 AS b, id FROM (SELECT range + 0 * count(*) AS id FROM range(150000), sales GROUP BY range) ORDER BY id DESC';
    const path = join(fresh(), 'all');
    const { rows, files } = await write(text, path, { partitionBy: ['b', 'a'], format: 'csv' });
    expect([rows, files.length]).toEqual([150_000, 150]);
    for (let a = 0; a < 150; a++)
      expect(read(path, `b=true/a=${a}/data_0.csv`)).toBe(
        `id\n${Array.from({ length: 1_000 }, (_, at) => `${(999 - at) * 150 + a}\n`).join('')}`,
      );
  });

  it('replaces a file only on request, through its link, and keeps its mode', async () => {
    const dir = fresh();
    const path = join(dir, 'link.csv');
    fs.writeFileSync(join(dir, 'a.csv'), 'old', { mode: 0o600 });
    fs.symlinkSync('a.csv', path);
    await expect(write('SELECT 1 AS n', path)).rejects.toMatchObject({ code: 'bad_options', detail: 'exists' });
    await expect(write("SELECT error('no') FROM sales", path, { replace: true })).rejects.toThrow(/no/);
    expect(read(path)).toBe('old');
    await write('SELECT 1 AS n', path, { replace: true });
    expect([read(dir, 'a.csv'), fs.statSync(path).mode & 0o777]).toEqual(['n\n1\n', 0o600]);
    expect(everythingIn(dir)).toEqual(['a.csv', 'link.csv']);
  });

  it('replaces all partitions of a folder on request, but no folder that has other files', async () => {
    const dir = fresh();
    const path = join(dir, 'all');
    const options = { partitionBy: 'kind', replace: true };
    fs.mkdirSync(path);
    await write('FROM sales', path, { partitionBy: 'kind' });
    await expect(write('FROM sales', path, { partitionBy: 'kind' })).rejects.toMatchObject({ detail: 'exists' });
    await write('FROM sales WHERE kind = 1', path, options);
    expect(everythingIn(dir)).toEqual(['all', 'all/kind=1', 'all/kind=1/data_0.parquet']);
    fs.writeFileSync(join(path, 'kind=1/notes.txt'), '');
    await expect(write('FROM sales', path, options)).rejects.toThrow(/notes.txt is no partition/);
    await expect(write('FROM sales', path, { format: 'csv', replace: true })).rejects.toThrow(/no plain file/);
  });

  it('replaces no folder whose own files are named like those of partitions, and no link that leads nowhere', async () => {
    const dir = fresh();
    fs.writeFileSync(join(dir, 'data_2024.csv'), 'own');
    await expect(write('FROM sales', dir, { partitionBy: 'kind', replace: true })).rejects.toThrow(/is no partition/);
    fs.symlinkSync('missing.csv', join(dir, 'link.csv'));
    await expect(write('SELECT 1', join(dir, 'link.csv'))).rejects.toThrow(/leads nowhere/);
    expect(fs.readdirSync(dir).toSorted()).toEqual(['data_2024.csv', 'link.csv']);
  });

  it('keeps the owner and the group of a file that it replaces', async () => {
    const path = join(fresh(), 'a.csv');
    fs.writeFileSync(path, 'old');
    if (process.getuid?.() === 0) fs.chownSync(path, 65_534, 65_533);
    const { uid, gid } = fs.statSync(path);
    await write('SELECT 1', path, { replace: true });
    expect(fs.statSync(path)).toMatchObject({ uid, gid });
  });

  it('names the column whose value is too long for a folder', async () => {
    const long = write("SELECT repeat('東', 40) AS city, 1 AS n", join(fresh(), 'all'), { partitionBy: 'city' });
    await expect(long).rejects.toMatchObject({ code: 'limit', message: expect.stringContaining('"city"') as string });
  });

  it.each([{}, { partitionBy: 'kind' }])('lets one of several writers of a path win, with %j', async (options) => {
    const dir = fresh();
    const writers = [0, 1, 2].map((n) => write(`SELECT ${n} AS n, 1 AS kind`, join(dir, 'a.csv'), options));
    const ends = await Promise.all(writers.map((each) => each.catch((error: { detail: string }) => error.detail)));
    const winner = ends.findIndex((end) => end !== 'exists');
    expect(ends.filter((end) => end === 'exists')).toHaveLength(2);
    expect(read((await writers[winner])?.files[0] ?? '')).toMatch(new RegExp(`\n${winner}\\b`));
    expect(fs.readdirSync(dir)).toEqual(['a.csv']);
  });

  it('refuses wrong options, results above the limits and statements that name a file, and leaves nothing', async () => {
    const dir = fresh();
    const path = join(dir, 'new/a.csv');
    await expect(write('SELECT 1', join(dir, 'a.xlsx'))).rejects.toThrow(/shows no format/);
    await expect(write('SELECT 1', path, { format: 'json' })).rejects.toThrow(/does not fit/);
    await expect(write('SELECT 1', join(jobs, 'a.csv'))).rejects.toThrow(/Cannot write .*ENOTDIR/);
    await expect(write('FROM sales', path, { partitionBy: 'day' })).rejects.toThrow(/The result has id, kind/);
    await expect(write('SELECT range, 1 FROM range(10001)', path, { partitionBy: 'range' })).rejects.toThrow(
      /10000 partitions/,
    );
    await expect(write('FROM range(1000000000000)', path, {}, 'tight')).rejects.toThrow(/raise maxDiskBytes/);
    for (const text of [
      `COPY sales TO '${dir}/b.csv'`,
      `SELECT 1) TO '${dir}/b.csv' --`,
      `FROM '${folder}/days/0.csv'`,
    ])
      await expect(write(text, path)).rejects.toMatchObject({ code: 'bad_options' });
    expect(everythingIn(dir)).toEqual([]);
  });

  it('writes for a job, which leaves no process behind', async () => {
    const path = join(fresh(), 'a.csv');
    expect(await cluster.call('report', { text: 'SELECT sum(id) AS n FROM sales', path })).toMatchObject({ rows: 1 });
    expect(read(path)).toBe('n\n45\n');
  });

  it('leaves nothing when a job that writes is cancelled halfway', async () => {
    const dir = fresh();
    const ending = new AbortController();
    void arrivalIn(dir).then(() => ending.abort());
    const call = cluster.call('report', { text: large, path: join(dir, 'a.csv') }, { signal: ending.signal });
    await expect(call).rejects.toMatchObject({ code: 'cancelled' });
    await until('the draft is gone', () => fs.readdirSync(dir).length === 0);
  });

  it.each(['signal', 'return'])('leaves nothing when its %s ends it halfway', async (how) => {
    const dir = fresh();
    const ending = new AbortController();
    const rows = query(cluster, sql.raw(large), { signal: ending.signal });
    void arrivalIn(dir).then(async () => (how === 'signal' ? ending.abort() : rows.return()));
    await expect(rows.writeTo(join(dir, 'a.csv'))).rejects.toMatchObject({ code: 'cancelled' });
    expect(everythingIn(dir)).toEqual([]);
  });

  it('removes the draft of a caller that was killed with all its processes, and not that of a living one', async () => {
    const dir = fresh();
    const arrival = arrivalIn(dir);
    const living = write(large, join(dir, 'a.csv'));
    await arrival;
    const dead = spawn(process.execPath, ['--version']);
    await once(dead, 'close');
    const draft = (fs.readdirSync(dir)[0] as string).replace(`-${process.pid}-`, `-${dead.pid}-`);
    fs.mkdirSync(join(dir, draft));
    await Promise.all([living, write('SELECT 1', join(dir, 'b.csv'))]);
    expect(everythingIn(dir)).toEqual(['a.csv', 'b.csv']);
  });
});

describe('describeTables', () => {
  it('shows the columns, files and options of each table, and why another cannot be read', async () => {
    const [first, second] = await describeTables(cluster, { tables: 'files' });
    expect(first).toMatchObject({
      name: 'exported',
      format: 'csv',
      bytes: exported.length,
      fileCount: 1,
      columns: [
        { name: 'day', type: 'DATE' },
        { name: 'price', type: 'DOUBLE' },
        { name: 'weight', type: 'VARCHAR', restriction: expect.stringContaining('12 kg') },
      ],
      files: [
        {
          path: join(folder, 'exported/a.csv'),
          rows: 3,
          options: { delim: ';', header: true },
          spellings: { day: 'day, month, year', price: 'decimal comma' },
        },
      ],
    });
    expect(JSON.stringify(first)).not.toContain('needs_');
    expect(second).toMatchObject({ name: 'missing', error: expect.stringContaining('has no file') });
    await expect(describeTables(cluster, { only: ['absent'] })).rejects.toThrow(/not declared/);
  });

  it("shows each shard's own files, and the tables of a database", async () => {
    expect(await describeTables(cluster, { tables: 'ownFiles' })).toMatchObject([
      { bytes: 22, fileCount: 2, files: shards.map(({ id }) => ({ shard: id, path: join(folder, `days/${id}.csv`) })) },
    ]);
    const [sales] = await describeTables(cluster, { only: ['SALES'] });
    expect(sales).toMatchObject({ name: 'sales', format: 'duckdb', files: [], columns: [{ type: 'BIGINT' }, {}] });
    expect(sales?.bytes).toBeGreaterThan(0);
  });
});

it('explain gives the plan of a statement that would fail if it ran', async () => {
  const statement = sql`SELECT kind, sum(CAST('x' || id AS INTEGER)) FROM sales WHERE id > ${1} GROUP BY kind`;
  const plan = await explain(cluster, statement);
  expect(plan).toMatchObject({ way: 'shards', queries: [{ sql: expect.stringContaining('GROUP BY'), asks: [0, 1] }] });
  expect(String(plan)).toContain('would ask shards 0, 1');
  await expect(query(cluster, statement).toArray()).rejects.toThrow(/Conversion/);
  const alone = await explain(cluster, sql`SELECT sum(CAST(weight AS INTEGER)) FROM exported`, { tables: 'files' });
  expect(String(alone)).toMatch(/^one executor.*Aggregate/s);
});

describe('muster sql', () => {
  const reach = (): string[] => {
    fs.writeFileSync(join(lab.dir, 'map.json'), JSON.stringify(shards));
    return ['--nodes', addresses.join(), '--secret', lab.secretFile, '--shards', join(lab.dir, 'map.json')];
  };
  const command = (...words: string[]): Promise<string> => codeAndText('sql', ...reach(), ...words);

  it('writes with --output', async () => {
    const path = join(fresh(), 'all');
    const words = ["SELECT kind, '=' || id AS f FROM sales WHERE id = $1;", '--param', '4', '--output', path];
    expect(await command(...words, '--csv', '--partition-by', 'kind')).toBe(
      `0 Wrote 1 row to ${path}: 6 bytes in 1 file.\n`,
    );
    expect(await command(...words, '--csv', '--partition-by', 'kind')).toMatch(/^2 .*exists/);
    await command(...words, '--csv', '--partition-by', 'kind', '--replace', '--keep-formulas');
    expect(read(path, 'kind=1/data_0.csv')).toBe('f\n=4\n');
    expect(await command(...words, '--plan')).toMatch(/^2 .*one of the two/);
    expect(await command('SELECT 1', '--replace')).toMatch(/^2 .*needs --output/);
  });

  it('prints tables with --describe, and a plan with --plan', async () => {
    expect(await command('--describe', 'exported', '--tables', 'files')).toMatch(
      /^0 exported: csv, 1 file, \d+ bytes\n.*price +DOUBLE\n.*delim: ";".*price has decimal comma\n.*a\.csv: \d+ bytes, 3 rows\n$/s,
    );
    expect(await command('--describe', '--tables', 'files', '--json')).toMatch(
      /^1 {"name":"exported".*\n{"name":"missing"/,
    );
    expect(await command('SELECT count(*) FROM sales', '--plan')).toMatch(/^0 .*would ask shards 0, 1\n/s);
  });

  it('leaves nothing when it is killed halfway', async () => {
    const dir = fresh();
    const words = [join(root, 'lib/cli/bin/muster.js'), 'sql', ...reach(), large, '--output', join(dir, 'a.csv')];
    const arrival = arrivalIn(dir);
    const child = spawn(process.execPath, words, { env: lab.env, stdio: 'ignore' });
    await arrival;
    child.kill('SIGKILL');
    await until('the draft is gone', () => fs.readdirSync(dir).length === 0);
    expect(everythingIn(dir)).toEqual([]);
  });

  it('leaves nothing when the file outgrows the room for it', async () => {
    const dir = fresh();
    const words = [join(root, 'lib/cli/bin/muster.js'), 'sql', ...reach(), large, '--output', join(dir, 'a.csv')];
    const child = spawn('sh', ['-c', 'ulimit -f 2000; exec "$@"', 'sh', process.execPath, ...words], { env: lab.env });
    expect([String(await child.stderr.toArray()), everythingIn(dir)]).toEqual([
      expect.stringContaining('Make room'),
      [],
    ]);
  });
});
