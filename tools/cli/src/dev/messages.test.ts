import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { jobError, jobList, loadError, warning } from './messages.ts';
import { errorsIn } from './type-check.ts';

const file = resolve('my jobs.mjs');
const url = pathToFileURL(file).href;
const files = new Set([file]);

describe('An error in a jobs module', () => {
  it('is shown with its line, and with the stack frames of the module', () => {
    const cause = new Error('gone');
    cause.stack = `Error: gone\n    at open (${url}:3:7)\n    at ${url}:9:1\n    at ModuleJob.run (node:internal/modules:1:2)`;
    const error = new Error('It cannot be loaded.', { cause });
    expect(loadError(error, files)).toBe('Error: gone\n    at open (my jobs.mjs:3:7)\n    at my jobs.mjs:9:1');
  });

  it('is shown with the code in question, where Node shows that', () => {
    const cause = new SyntaxError('Unexpected token');
    cause.stack = `${url}:3\n  }}\n   ^\n\nSyntaxError: Unexpected token\n    at compile (node:vm:1:2)`;
    expect(loadError({ cause }, files)).toBe('my jobs.mjs:3\n  }}\n   ^\n\nSyntaxError: Unexpected token');
  });

  it('is shown with a path that has parentheses, and without the line ends of Windows', () => {
    const other = resolve("Jo's größe (1).mjs");
    const { href } = pathToFileURL(other);
    const stack = `${href}:3\r\nError: in '${href}'\r\n    at open (${href}:3:7)`;
    expect(loadError({ stack }, new Set([other])).replaceAll("Jo's größe (1).mjs", 'FILE')).toBe(
      "FILE:3\nError: in 'FILE'\n    at open (FILE:3:7)",
    );
  });

  it('cannot move the cursor', () => {
    expect(loadError(Object.assign(new Error(), { stack: 'Error: \u001b[2J' }), files)).toBe('Error: ·[2J');
  });
});

describe('A failed job', () => {
  it('is shown with the line that threw', () => {
    const failure = { job: 'add', code: 'job_failed', why: 'on purpose', where: `${file}:2:9` };
    expect(jobError('n1', failure)).toBe('add failed on n1: on purpose\n    at my jobs.mjs:2:9');
  });

  it('is shown with the code of the error if it did not throw', () => {
    expect(jobError('n1', { job: 'add', code: 'limit', why: 'too much memory' })).toBe(
      'add failed on n1: limit: too much memory',
    );
  });
});

it('A warning says which actor has crashed, and why', () => {
  expect(warning('n1', 'an actor has crashed', { actor: 'cart/ann', cause: 'no rate' })).toBe(
    'n1: an actor has crashed (cart/ann): no rate',
  );
  expect(warning('n1', 'a link is refused', { why: 'wrong secret' })).toBe('n1: a link is refused: wrong secret');
});

it('Type errors are those of the given files, with their explanations, and those of no file', () => {
  const said = [
    'src/a.ts(3,5): error TS2322: Wrong.',
    '  Because of this.',
    'src/b.ts(1,1): error TS2304: Elsewhere.',
    '  Not of interest.',
    "error TS5083: Cannot read file 'base.json'.",
    '',
  ].join('\n');
  expect(errorsIn(said, new Set([resolve('src/a.ts')]))).toEqual([
    'src/a.ts:3:5 - error TS2322: Wrong.',
    '  Because of this.',
    "error TS5083: Cannot read file 'base.json'.",
  ]);
});

it('The list of jobs leaves out the messages of queues', () => {
  expect(jobList(['mails.add', 'mails.work-off', 'cart.add', 'send'])).toBe('cart.add, send');
});
