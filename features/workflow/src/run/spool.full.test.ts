import { testFolder } from '@muster/rigs/cleanup';
import { readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';
import { textOf } from './failure.ts';
import { formsOf } from './mask.ts';
import type { Cursor, SpooledLine } from './spool.ts';
import { readSpool, Spool } from './spool.ts';

const attempt = { run: 'r'.repeat(300), checkpoint: 'a', fence: 1, attempt: 1 };

function folder(): string {
  const dir = testFolder('muster-spool-');
  return dir;
}

async function pagesIn(dir: string, knowsOffsets: boolean): Promise<(readonly SpooledLine[])[]> {
  const pages = [];
  for (let cursor: Cursor = { after: 0 }, page; (page = await readSpool(dir, attempt, cursor, true)).length > 0;) {
    pages.push(page);
    cursor = { after: page.at(-1)?.number ?? 0, offset: knowsOffsets ? page.at(-1)?.offset : undefined };
  }
  return pages;
}

describe('A spool', () => {
  it.each([true, false])(
    'returns long lines some at a time, and is then removed; offsets: %s',
    async (knowsOffsets) => {
      const dir = folder();
      const spool = new Spool(dir, attempt);
      for (let n = 1; n <= 5; n += 1) spool.write('info', 'x'.repeat(400_000));
      expect(spool.end()).toMatchObject([{ number: 6, level: 'debug' }]);
      const pages = await pagesIn(dir, knowsOffsets);
      expect(pages.map((lines) => lines.map(({ number }) => number))).toEqual([[1, 2], [3, 4], [5]]);
      expect(readdirSync(join(dir, 'runs'))).toEqual([]);
    },
  );

  it('continues a message that could not travel in further lines', async () => {
    const dir = folder();
    const spool = new Spool(dir, attempt);
    const message = `x${'😀'.repeat(1_500_000)}`;
    spool.write('info', message);
    spool.end();
    const parts = (await pagesIn(dir, true)).flat().map((line) => Buffer.from(line.message).toString());
    expect([parts.length, parts.join('') === message]).toEqual([2, true]);
  });

  it('takes any message and any fields, and hides secrets in all of them', () => {
    const secret = 'a"b\\c d';
    const spool = new Spool(folder(), attempt, formsOf({ secret, pin: '4711', empty: '' }));
    const broken = Object.defineProperty({}, 'bad', { enumerable: true, get: () => expect.unreachable() });
    spool.write('loud' as 'info', 12n, broken);
    spool.write('info', '', JSON.parse('{"__proto__":1}'));
    spool.write('warn', `${secret} ${encodeURIComponent(secret)}`, { pin: 4711, in: { secret }, [secret]: 1 });
    expect(spool.end()).toMatchObject([
      { level: 'info', message: '12n', fields: { bad: '[cannot be read]' } },
      { message: '', fields: { '[__proto__]': 1 } },
      { level: 'warn', message: '*** ***', fields: { pin: '***', in: "{ secret: '***' }", '***': 1 } },
    ]);
  });

  it.each(['k'.repeat(257), 'cut \ud83d'])('has fields in the message if no key can be so: %#', (key) => {
    const spool = new Spool(folder(), attempt);
    spool.write('info', 'seen', { [key]: 1 });
    expect(spool.end().map(({ message, fields }) => [message, fields])).toEqual([
      [`seen ${JSON.stringify({ [key]: 1 })}`, undefined],
    ]);
  });

  it('hides a secret however a URL or JSON escapes it', () => {
    const secret = 'a$4 b&"é/@!';
    const json = JSON.stringify(secret).slice(1, -1);
    const texts = [
      Object.assign(new URL('postgres://me@db/x'), { password: secret }).password,
      String(new URLSearchParams({ '': secret })).slice(1),
      encodeURI(secret),
      'a%244%20b%26%22%C3%A9/%40%21',
      JSON.stringify(json).slice(1, -1),
      inspect(json).slice(1, -1),
      json.replace('é', '\\u00e9'),
      json.replace('&', '\\u0026'),
    ];
    const spool = new Spool(folder(), attempt, formsOf({ secret }));
    for (const text of texts) spool.write('info', text);
    expect(spool.end().map(({ message }) => message)).toEqual(texts.map(() => '***'));
  });

  it.each([
    ['postgres://me:p%40ss@db/shop', 'postgres://me:p%40ss@db/postgres p@ss', 'postgres://me:***@db/postgres ***'],
    ['mongodb://me:p@ss@a:1,b:2/shop?to=a@b', 'password: p@ss', 'password: ***'],
    ['redis://:100%sure@db', 'AUTH 100%sure', 'AUTH ***'],
    ['https://db:5432/a@b', 'port 5432/a', 'port 5432/a'],
  ])('hides the password of a secret that is an address, and no other part: %s', (secret, text, shown) => {
    const spool = new Spool(folder(), attempt, formsOf({ secret }));
    spool.write('info', text);
    expect(spool.end().map(({ message }) => message)).toEqual([shown]);
  });

  it('hides a secret that a shell has quoted', () => {
    const spool = new Spool(folder(), attempt, formsOf({ secret: "it's" }));
    spool.write('info', String.raw`+ login 'it'\''s'`);
    expect(spool.end().map(({ message }) => message)).toEqual(["+ login '***'"]);
  });

  it('shows a Map, a Set, a Date or a URL in the place of fields', () => {
    const spool = new Spool(folder(), attempt);
    for (const fields of [new Map([['a', 1]]), new Set([2]), new Date(0), new URL('http://db/x')])
      spool.write('info', '', fields);
    const values = spool.end().map(({ fields }) => fields?.['value']);
    expect(values.join()).toMatch(/'a' => 1.*{ 2 }.*1970-01-01[^]*http:..db.x/);
  });

  it('returns its lines with the result if it cannot write them', () => {
    const file = join(folder(), 'no folder');
    writeFileSync(file, '');
    const spool = new Spool(file, attempt);
    for (const message of ['one', 'x'.repeat(400_000)]) spool.write('info', message);
    expect(spool.end().map(({ message }) => message.slice(0, 19))).toEqual(['one', '1 lines are missing']);
  });

  it('takes over the lines of an earlier execution, and removes old files of other runs', async () => {
    const dir = folder();
    const left = new Spool(dir, attempt);
    left.write('info', 'dropping');
    left.end(true);
    for (const name of ['old', 'new']) writeFileSync(join(dir, 'runs', name), '');
    utimesSync(join(dir, 'runs', 'old'), 0, 0);
    const spool = new Spool(dir, { ...attempt, checkpoint: 'b', fence: 2 });
    await spool.takeLeft();
    expect(spool.end()).toMatchObject([{ message: 'dropping', of: { checkpoint: 'a', attempt: 1, number: 1 } }]);
    expect(readdirSync(join(dir, 'runs'))).toEqual(['new']);
  });

  it('says which of the lines that it takes over a dry run has written', async () => {
    const dir = folder();
    const left = new Spool(dir, { ...attempt, isDryRun: true });
    left.write('info', 'dropping');
    left.end(true);
    const spool = new Spool(dir, { ...attempt, fence: 2 });
    await spool.takeLeft();
    expect(spool.end()).toMatchObject([{ message: 'dropping', of: { isDryRun: true } }]);
  });

  it('has no lines of a removed run of the same name', async () => {
    const dir = folder();
    const left = new Spool(dir, { ...attempt, id: 'removed' });
    left.write('info', 'dropping');
    left.end(true);
    expect(await readSpool(dir, { ...attempt, id: 'new' }, { after: 0 }, false)).toEqual([]);
    const spool = new Spool(dir, { ...attempt, id: 'new', fence: 2 });
    await spool.takeLeft();
    expect(spool.end()).toEqual([]);
  });
});

describe('The text of an error', () => {
  it('names each cause once, also those in an AggregateError', () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    const error = new Error('no fetch', { cause: new AggregateError([refused, 'late']) });
    refused.cause = error;
    expect(textOf(error).cause).toBe('AggregateError\nrefused (ECONNREFUSED)\nlate');
  });

  it('has the own properties of an error and of its causes, one level deep and without secrets', () => {
    const cause = Object.assign(new Error('twice'), {
      code: '23505',
      table: 'users',
      hint: undefined,
      detail: 'a key',
    });
    const config = { url: '/a', headers: { authorization: 'token' } };
    const errors = { mail: new Error('no mail') };
    expect(textOf(Object.assign(new Error('no', { cause }), { code: 11_000, config, errors }), ['key'])).toMatchObject({
      details: "{ code: 11000, config: { url: '/a', headers: [Object] } }",
      cause: "twice (23505) { table: 'users', detail: 'a ***' }\nno mail",
    });
  });

  it('has all of an object that was thrown in the place of an error', () => {
    expect(textOf({ message: 'refused', status: 503 }).cause).toContain('status: 503');
  });

  it('exists for whatever was thrown, and says whether that is final', () => {
    expect(textOf(Object.create(null)).message).toBe('[Object: null prototype] {}');
    expect(textOf({ message: 'no', final: true, stdout: Buffer.from('key') }, ['key'])).toMatchObject({
      isFinal: true,
      output: '***',
    });
  });
});

it('A secret is recognized in the path of a URL', () => {
  const secret = 'a{b^c/d e';
  expect(formsOf({ secret })).toContain(new URL(`http://host/${secret}`).pathname.slice(1));
});

describe('A checkpoint that ends its transaction itself', () => {
  const open = (end: 'commit' | 'abort'): Engine => {
    const add = checkpoint(async (_: unknown, ctx) => {
      await ctx.document.children();
      ctx.document.insert(ctx.document.root, { name: 'added' });
      await ctx.document[end]();
      if (ctx.attempt === 1) throw new Error('not yet');
    });
    return new Engine(clusterHere({ add }, folder()), { run: 'test' }).register('add', { retry: 1 });
  };

  it('has its changes once after a commit, and loses them when it is undone', async () => {
    const engine = open('commit');
    await engine.execute().done;
    expect(await engine.document.find('/added')).toHaveLength(1);
    await engine.execute({ backTo: 'add' }).done;
    expect(await engine.document.find('/added')).toEqual([]);
  });

  it('completes without its changes after an abort', async () => {
    const engine = open('abort');
    expect([(await engine.execute().done).status, await engine.document.find('/added')]).toEqual(['completed', []]);
  });
});

it('A generator is not completed as a checkpoint, since nothing would run it', async () => {
  async function* work() {
    yield 1;
  }
  // A wrapper hides what kind of function it is.
  const rows = checkpoint(async () => work());
  const engine = new Engine(clusterHere({ rows }, folder()), { run: 'test' }).register('rows');
  expect((await engine.execute().done.catch(resultOf)).status).toBe('failed');
  expect((await engine.errors())[0]?.message).toContain('cannot be a generator');
});

it('No value of progress harms a run', async () => {
  const odd = checkpoint((_: unknown, ctx) => {
    for (const value of [Number.NaN, -1, 250, Infinity, '5', 5n, () => 5]) ctx.progress(value as never, value as never);
  });
  const handle = new Engine(clusterHere({ odd }, folder()), { run: 'test' }).register('odd').execute();
  const percents: number[] = [];
  handle.on('step', ({ percent }) => percents.push(percent));
  expect([(await handle.done).status, handle.percent]).toEqual(['completed', 100]);
  expect(percents.filter((percent) => !(percent >= 0 && percent <= 100))).toEqual([]);
});
