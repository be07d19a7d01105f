import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Terminal } from '../../tools/cli/src/command.ts';
import { main } from '@muster/cli';
import { codeAndText, muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';

const jobs = new URL('../fixtures/sql-command-jobs.mjs', import.meta.url);
const shards = [0, 1].map((id) => ({ id, nodes: ['n1'] }));

describe('muster sql', () => {
  let cluster: Cluster, dir: string, reach: string[];
  const before = process.cwd();
  const sql = (...words: string[]): Promise<string> => codeAndText('sql', ...reach, ...words);

  /** Runs it with a terminal of which a test changes some parts. */
  function onTerminal(statement: string, parts: Partial<Terminal>): Promise<number> {
    const terminal = { out() {}, err() {}, isScreen: false, pause, end: new AbortController().signal, ...parts };
    return main(['sql', ...reach, statement, '--csv'], terminal, String);
  }

  beforeAll(async () => {
    // The command finds the secret and the shards of the project in which it runs.
    process.chdir(fileURLToPath(new URL('.', jobs)));
    dir = mkdtempSync(join(tmpdir(), 'sql-command-'));
    cluster = await Cluster.local({ jobs, nodes: 1, executors: 3, shards, dataDir: join(dir, 'data') });
    reach = ['--nodes', cluster.nodes()[0]?.address ?? ''];
    await cluster.all('run', 'CREATE TABLE sales (id bigint, item text, price decimal(9, 2))');
    // Only the shards can read a view, so they send their rows.
    await cluster.all('run', 'CREATE VIEW viewed AS FROM sales');
    await cluster.call('run', `INSERT INTO sales VALUES (1, 'lamp', 1), (2, 'lamp', 1), (3, 'a "b",c', NULL)`, {
      shard: 0,
    });
    await cluster.call('run', "INSERT INTO sales VALUES (9007199254740993, 'lamp', 10), (5, '', 2)", { shard: 1 });
  }, 120_000);
  afterAll(() => process.chdir(before));
  afterAll(() => cluster.close().finally(() => rmSync(dir, { recursive: true })));

  it("prints the answer over the shards of this project's service as a table, CSV or JSON lines", async () => {
    const text = 'SELECT item, count(*) AS n, avg(price) AS mean FROM sales GROUP BY item ORDER BY item;';
    expect(await sql(text)).toBe(
      ['0 item     n  mean', '         1     2', 'a "b",c  1  NULL', 'lamp     3     4', '(3 rows)', ''].join('\n'),
    );
    expect(await sql(text, '--csv')).toBe('0 item,n,mean\n"",1,2\n"a ""b"",c",1,\nlamp,3,4\n');
    expect(await sql('SELECT max(id) AS id, [count(*)] AS "1", {a: 1} AS b FROM sales', '--json')).toBe(
      '0 {"id":9007199254740993,"1":[5],"b":{"a":1}}\n',
    );
  });

  it('prints the header of an empty answer, and repeats that of a long table', async () => {
    expect(await sql('SELECT id FROM sales WHERE false', '--csv')).toBe('0 id\n');
    const long = await sql('SELECT range AS n FROM range(2500)');
    expect([long.match(/\bn\n/g)?.length, long.match(/\d\n/g)?.length]).toEqual([3, 2_500]);
  });

  it('binds parameters as JSON, or else as text', async () => {
    const counting = (where: string, ...values: string[]) =>
      sql(`SELECT count(*) AS n FROM sales WHERE ${where};`, '--csv', ...values.flatMap((value) => ['--param', value]));
    expect(await counting('price > $2 AND item = $1', 'lamp', '1.5')).toBe('0 n\n1\n');
    expect(await counting('id = $1 OR id = ANY($2)', '9007199254740993', '[1, 2]')).toBe('0 n\n3\n');
    expect(await counting('item = ?', "' OR true --")).toBe('0 n\n0\n');
  });

  it('shows progress only on a terminal, and erases it before the rows', { tags: 'long' }, async () => {
    let screen = '';
    const write = (text: string): void => void (screen += text);
    await onTerminal('SELECT count(*) AS n FROM sales', { out: write, err: write, isErrorScreen: true });
    expect(screen.replaceAll('\u001b[K', '|')).toMatch(/\r\d of 2 shards, 0\.0 MB\|\r\|n\n5\n$/);
    const { output, errors } = await muster('sql', ...reach, 'SELECT count(*) AS n FROM viewed', '--csv', '--explain');
    expect([output, errors]).toEqual([
      'n\n5\n',
      expect.stringMatching(/^[^\r]*shard 1 on n1: 1 rows?, \d+ bytes[^\r]*$/),
    ]);
  });

  it('reads no further while its output is full, and stops at Ctrl-C', async () => {
    const end = new AbortController();
    let writes = 0;
    const drained = async (): Promise<void> => {
      await pause(50);
      end.abort();
    };
    const out = (): void => void (writes += 1);
    expect(await onTerminal('FROM range(1000000000000)', { out, drained, end: end.signal })).toBe(1);
    expect(writes).toBe(1);
  });

  it('refuses wrong use, and all but reading', async () => {
    expect(await sql()).toMatch(/^2 .*one statement/);
    expect(await sql('SELECT 1', '--csv', '--json')).toMatch(/^2 .*one of the two/);
    expect(await sql('DELETE FROM sales')).toMatch(/^2 .*SELECT/);
    expect(await sql('SELECT 1', '--tables', 'absent')).toMatch(/^1 .*declares no tables/);
    expect(await sql('FROM viewed', '--max-bytes', '1')).toMatch(/^1 .*viewed/);
  });

  it('sends no statement with the key of an observer or operator', async () => {
    const secretFile = join(dir, 'secret');
    writeFileSync(secretFile, 'a secret of more than sixteen bytes', { mode: 0o600 });
    for (const role of ['observer', 'operator']) {
      const file = join(dir, role);
      writeFileSync(file, (await muster('key', '--role', role, '--secret', secretFile)).output, { mode: 0o600 });
      expect(await sql('SELECT 1', '--secret', file)).toMatch(/^2 .*the key of a role/);
      expect(await sql('SELECT 1', '--role-key', file)).toMatch(/^2 .*role-key/);
    }
  });

  it('follows the map of a service that has changed it', async () => {
    cluster.reshard({ version: 7, shards: shards.slice(1) });
    expect(await sql('SELECT count(*) AS n FROM sales', '--csv')).toBe('0 n\n2\n');
  });
});

it('muster sql needs a map for other nodes: from a file, or stored on them', { tags: 'long' }, async () => {
  const lab = new Lab({ spares: 0 });
  onTestFinished(() => lab.close());
  const [node] = await lab.nodes(['n1'], { jobs: fileURLToPath(jobs) });
  const service = await lab.cluster([node?.address ?? ''], { shards });
  await service.all('run', 'CREATE TABLE sales AS SELECT 1 AS id');
  const counting = (...words: string[]) =>
    codeAndText(
      'sql',
      'SELECT count(*) AS n FROM sales',
      '--csv',
      '--nodes',
      node?.address ?? '',
      '--secret',
      lab.secretFile,
      ...words,
    );
  expect(await counting()).toMatch(/^2 .*--shards/);
  writeFileSync(join(lab.dir, 'map.json'), JSON.stringify(shards));
  expect(await counting('--shards', join(lab.dir, 'map.json'))).toBe('0 n\n2\n');
  const from = await service.followShards();
  await service.moveShards(
    { from, map: from, moves: [] },
    { export: 'exportShard', import: 'importShard', drop: 'dropShard' },
  );
  expect(await counting()).toBe('0 n\n2\n');
});
