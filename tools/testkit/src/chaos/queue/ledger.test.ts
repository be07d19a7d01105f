import { describe, expect, it } from 'vitest';
import { Ledger } from './ledger.ts';
import type { Note, Where } from './notes.ts';

type Act = Extract<Note, { fence: number }>['do'];

const of =
  (id: string, fence: number, key?: string) =>
  (act: Act, where: Where = `n1/${fence}`): Note => ({ do: act, id, fence, key, where });
const [first, retry, next, other] = [of('a', 1, 'k'), of('a', 2, 'k'), of('b', 3, 'k'), of('c', 4)];

function brokenBy(notes: readonly Note[], living: readonly Where[] = [], states: object = {}): string {
  const ledger = new Ledger((where) => living.includes(where));
  for (const note of notes) ledger.take(note);
  ledger.close(new Map(Object.entries(states)));
  return [...ledger.broken].join('\n');
}

describe('The ledger of a queue', () => {
  it('accepts attempts that follow each other, also if one was killed, and other jobs beside them', () => {
    const notes = [first('begin'), other('begin'), retry('begin'), retry('return'), next('begin'), other('alive')];
    expect(brokenBy([{ do: 'added', id: 'a' }, ...notes], ['n1/2'], { a: 'completed' })).toBe('');
  });

  it('finds a sign of life after the next attempt of the job or of its key has begun', () => {
    expect(brokenBy([first('begin'), retry('begin'), first('alive')])).toMatch(/attempt 1 .* after attempt 2/);
    expect(brokenBy([first('begin'), next('begin'), first('return')])).toMatch(/attempt 1 .* after attempt 3/);
    expect(brokenBy([retry('begin'), first('begin')])).toMatch(/attempt 1 .* after attempt 2/);
  });

  it('finds a silent attempt, and a child process of one that has ended, from outside', () => {
    expect(brokenBy([first('begin'), retry('begin')], ['n1/1'])).toContain('process n1/1 was alive');
    const notes = [first('begin'), first('join', 77), first('leave'), next('begin')];
    expect(brokenBy(notes, [77, 'n1/1'])).toMatch(/^.*process 77 was alive\.$/);
  });

  it('finds a job that runs after it was reported as finished', () => {
    expect(brokenBy([{ do: 'over', id: 'a' }, first('begin')])).toContain('had finished');
    expect(brokenBy([first('begin'), { do: 'over', id: 'a' }], ['n1/1'])).toContain('had finished');
  });

  it('finds accepted jobs that are missing, or finished without a reason', () => {
    expect(brokenBy([{ do: 'added', id: 'a' }])).toContain('is lost');
    for (const a of ['completed', 'failed', 'cancelled', 'waiting'])
      expect(brokenBy([{ do: 'added', id: 'a' }], [], { a })).toContain(`is ${a}`);
  });
});
