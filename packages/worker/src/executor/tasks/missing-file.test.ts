import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { addHint } from './hints.ts';
import { useDirectories } from '../working-directory.ts';

useDirectories({ scratch: resolve(), project: tmpdir(), isTemporary: true });

const failureOf = (run: () => unknown): Promise<Error> =>
  Promise.resolve()
    .then(run)
    .then(
      () => expect.unreachable('It has not failed.'),
      (error: Error) => error,
    );

describe('A file that a job does not find', () => {
  it.each<[string, () => unknown]>([
    ['readFile', () => readFile('cities.csv')],
    ['a read of the resolved path', () => readFile(resolve('cities.csv'))],
    ['readFileSync', () => readFileSync('cities.csv')],
  ])('is named with the place where %s has looked for it, and with what to use instead', async (_what, read) => {
    const error = await failureOf(read);
    addHint(error);
    expect(error).toMatchObject({ code: 'ENOENT', path: expect.stringMatching(/cities\.csv$/) });
    for (const said of [error.message, error.stack]) {
      expect(said).toContain(`this is ${resolve('cities.csv')}`);
      expect(said).toContain('new URL("cities.csv", import.meta.url)');
    }
  });

  it('is also named where the job has put another error around it', async () => {
    const cause = await failureOf(() => readFile('cities.csv'));
    addHint(new Error('No cities.', { cause }));
    expect(cause.message).toContain(resolve('cities.csv'));
  });

  it.each<[string, unknown]>([
    ['an absolute path', Object.assign(new Error('x'), { code: 'ENOENT', path: join(tmpdir(), 'a') })],
    ['a command', Object.assign(new Error('x'), { code: 'ENOENT', path: 'git', syscall: 'spawn git' })],
    ['another error', new Error('x')],
    ['an error that cannot be changed', Object.freeze(Object.assign(new Error('x'), { code: 'ENOENT', path: 'a' }))],
  ])('leaves %s as it is', (_what, error) => {
    addHint(error);
    expect((error as Error).message).toBe('x');
  });
});
