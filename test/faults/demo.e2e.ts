import { type Child, isAlive } from '@muster/testkit/chaos';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { leavesNothing, nodesOf, runDemo, saysWhatItKilled, saysWhatItQueued } from '../harness/demo.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab();
const started: Child[] = [];
afterAll(() => {
  for (const child of started) if (child.ending === undefined) child.signal('SIGKILL');
  return lab.close();
});

writeFileSync(join(lab.dir, 'few.ndjson'), '{"sku":"A","name":"lamp","price":4}\n');
const oneRow = ['--data', 'few.ndjson', '--key', 'sku'];
/** Each node costs processes, and so does each shard, whose jobs run side by side. test/long/demo.long.ts has the usual size. */
const small = (nodes: number): string[] => ['--nodes', String(nodes), '--shards', '2'];

function run(program: string, ...args: string[]): Child {
  const child = runDemo(lab, program, ...args);
  started.push(child);
  return child;
}

describe('The demo', () => {
  it('tells what it can be told', async () => {
    const { output, ended } = run('main.js', '--help');
    expect((await ended).code).toBe(0);
    const help = output === '' ? started.at(-1)?.output : output;
    for (const option of ['--nodes', '--replicas', '--lease', '--jobs', '--data FILE', '--key FIELD', '--keep'])
      expect(help).toContain(option);
  });

  it('kills a coordinator in three ways, has queued work done, and leaves nothing', async () => {
    const demo = run('main.js', ...oneRow, ...small(1), '--lease', '4000', '--jobs', '2');
    const { code } = await within('the demo has ended', 170_000, demo.ended);
    expect([demo.errors, code]).toEqual(['', 0]);
    expect(nodesOf(lab, demo)).toHaveLength(1);
    const [, kill = '', queue = '', end = ''] = demo.output.split(/\n(?=[67]  |Clean-up)/);
    saysWhatItKilled(kill, ['n1'], 2);
    saysWhatItQueued(queue, 1);
    expect(end).toContain('none of it is left.');
    await leavesNothing(lab);
  });

  it('of a file of your own asks all queries, stays up for talk, and goes on Ctrl-C', { tags: 'long' }, async () => {
    const rows = ['lamp', 'chair', 'sofa', 'bulb'].map((name, i) => ({
      sku: `A-${i}`,
      name,
      kind: 'thing',
      price: 10 * i,
    }));
    writeFileSync(join(lab.dir, 'own.ndjson'), rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
    const demo = run('main.js', '--data', 'own.ndjson', '--key', 'sku', ...small(2), '--no-kill', '--keep');
    await until('it stays up', () => /Ctrl-C here ends them/.test(demo.output), 50_000);
    expect(nodesOf(lab, demo)).toHaveLength(2);
    expect(demo.output).toMatch(/The rows of own\.ndjson nearest to price 0\n/);
    expect(demo.output).toMatch(/^ +thing +4$/m);
    expect(demo.output).toMatch(/starts with "A"[^]*4 rows after/);
    expect(demo.output).toMatch(/read by a job, 4 rows +n1 to n2/);

    const [, dir = ''] = /below (\S+) …/.exec(demo.output) ?? [];
    const talk = async (...words: string[]): Promise<[string, string, number | null]> => {
      const child = run('talk.js', dir, ...words);
      const { code } = await within(`talk ${words.join(' ')} has ended`, 60_000, child.ended);
      return [child.output.trim(), child.errors.trim(), code];
    };
    const prefix = JSON.stringify({ field: 'name', text: 'so' });
    const [nodes, asked, found, ...refused] = await Promise.all([
      talk('nodes'),
      talk('ask', 'n1', 'stats'),
      talk('scatter', 'startingWith', prefix, '5'),
      talk('scatter', 'startingWith', '{field:"name"}'),
      talk('ask', 'n9', 'stats'),
      talk('ask', 'n1', 'weather'),
      talk('scatter', 'nothing'),
      talk('dance'),
    ]);
    expect(nodes[0]).toMatch(/^node +address +state +jobs\nn1 +ws:\S+ +up .*\nn2 +ws:\S+ +up /);
    expect(asked[0]).toContain("node: 'n1'");
    expect(JSON.parse(found[0])).toMatchObject({ row: rows[2] });
    expect(refused.map(([, errors, code]) => [errors.split('\n').length, code])).toEqual([
      [1, 2],
      [1, 1],
      [1, 1],
      [1, 1],
      [1, 2],
    ]);
    const sentences = [
      /JSON, as in/,
      /There is no node "n9"/,
      /request "weather"/,
      /Unknown job "nothing"/,
      /^talk\.js DIR nodes/,
    ];
    expect(refused.map(([, errors], i) => sentences[i]?.test(errors))).toEqual(sentences.map(() => true));

    const lines = Array.from(demo.output.matchAll(/^ *node (\S*bin\/muster\.js \S.*)$/gm), ([, line]) => line ?? '');
    expect(lines.map((line) => line.split(' ')[1])).toEqual(['nodes', 'watch', 'drain']);
    const muster = async (line: string): Promise<[string, string, number | null]> => {
      const child = spawnNode(line.split(' '), { cwd: lab.dir, env: lab.env });
      started.push(child);
      if (line.includes(' watch '))
        await until('it draws', () => child.output.includes('No jobs.') && child.signal('SIGINT'));
      const { code } = await within(`${line} has ended`, 60_000, child.ended);
      return [child.output, child.errors, code];
    };
    const [seen = '', watched = '', drained = ''] = lines;
    expect(await muster(seen)).toEqual([expect.stringMatching(/^n1 .* up [^]*^n2 .* up /m), '', 0]);
    expect(await muster(watched)).toEqual([expect.stringMatching(/^n2 .* up /m), '', 0]);
    expect(await muster(drained)).toEqual(['n1 drains: it has no jobs.\nn1 has ended.\n', '', 0]);

    demo.signal('SIGINT');
    expect((await within('the demo has ended', 60_000, demo.ended)).code).toBe(0);
    expect(demo.output).toContain('none of it is left.');
    await leavesNothing(lab);
  });

  it(
    'of a table with 256 shapes gets its rows back unchanged, names its cell that is no number, and goes on in a --dashboard until Ctrl-C',
    { tags: 'long' },
    async () => {
      const optional = ['a', 'b', 'c', 'd', 'e', 'g', 'h', 'i'];
      const lines = Array.from({ length: 256 }, (_, n) =>
        [`row ${n}`, n === 7 ? 'ask' : `(${n})`, ...optional.map((name, bit) => ((n >> bit) & 1 ? name : ''))].join(),
      );
      writeFileSync(join(lab.dir, 'shapes.csv'), [`NAME,price,${optional.join()}`, ...lines].join('\n'));
      const demo = run('main.js', '--data', 'shapes.csv', '--key', 'name', ...small(1), '--no-kill', '--dashboard');
      const [, url = ''] = await until('it has an address', () => /Open (\S+) in a browser/.exec(demo.output), 50_000);
      expect(nodesOf(lab, demo)).toHaveLength(1);
      await until('the queries go on', () => demo.output.includes('The queries go on'), 110_000);
      expect(demo.output).toContain('256 different sets of fields; one row of each came back unchanged.');
      expect(await (await fetch(url)).text()).toContain('<title>Muster</title>');
      expect((await fetch(new URL(url).origin)).status).toBe(401);
      demo.signal('SIGINT');
      expect((await within('the demo has ended', 60_000, demo.ended)).code).toBe(0);
      expect(demo.errors).toMatch(/^.*"ask" in .*shapes\.csv is not like.*--option 'nullstr=\["", "ask"\]'\.\n$/);
      await leavesNothing(lab);
    },
  );

  it('that is killed takes its nodes with it', async () => {
    const demo = run('main.js', ...oneRow, ...small(2), '--no-kill', '--keep');
    const nodes = await until('its nodes are up', () => nodesOf(lab, demo).length === 2 && nodesOf(lab, demo), 30_000);
    demo.signal('SIGKILL');
    await until('its nodes have gone', () => nodes.every(({ pid }) => !isAlive(pid)), 10_000);
    await until('its guardian has gone', () => guardiansIn(lab).length === 0, 15_000);
    await leavesNothing(lab);
  });

  const bad = '{"sku":1}\n{"sku":2\n';
  it.each([
    ['a file that is not there', ['--data', 'missing.ndjson', '--key', 'sku'], 'There is no file missing.ndjson.'],
    [
      'a line that is no JSON',
      ['--data', 'bad.ndjson', '--key', 'sku'],
      'bad.ndjson does not fit the table "data" as JSON',
    ],
    [
      'a file without its key',
      ['--data', 'good.ndjson'],
      'good.ndjson: say with --key which field names a row; it has sku, name, price.',
    ],
    [
      'a text to be near to',
      ['--data', 'good.ndjson', '--key', 'sku', '--near', 'name=x'],
      'there are numbers in price.',
    ],
    ['a place that is none', ['--near', 'Bern'], '--near takes a point as LAT,LON'],
    ['an option that there is not', ['--node', '3'], 'see --help'],
  ])('with %s says so in a sentence and exits with 2', async (_, args, sentence) => {
    writeFileSync(join(lab.dir, 'bad.ndjson'), bad);
    writeFileSync(join(lab.dir, 'good.ndjson'), '{"sku":"A","name":"lamp","price":4}\n');
    const demo = run('main.js', ...args);
    const { code } = await demo.ended;
    expect([demo.output, demo.errors.trim().split('\n').length, code]).toEqual(['', 1, 2]);
    expect(demo.errors).toContain(sentence);
  });
});
