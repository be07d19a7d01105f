import { describe, expect, it } from 'vitest';
import { virtualClock } from '@muster/base/testing';
import { OpenLock, type Flag } from './open-lock.ts';

/** Processes that share one database. */
function machine() {
  const clock = virtualClock();
  const [writing, opening] = [new Set<number>(), new Set<number>()];
  const flag = (raised: Set<number>, pid: number): Flag => ({
    raise: () => void raised.add(pid),
    lower: () => void raised.delete(pid),
    holders: () => [...raised],
    close: async () => {},
  });
  const gateOf = (pid: number): OpenLock =>
    new OpenLock({ path: 'a.mdb', clock, writing: flag(writing, pid), opening: flag(opening, pid) });
  const done: string[] = [];
  /** Work that takes so long, and notes its begin and its end. */
  const work = (name: string, ms: number) => async (): Promise<string> => {
    done.push(`${name} begins`);
    await new Promise<void>((resolve) => clock.after(ms, resolve));
    done.push(`${name} ends`);
    return name;
  };
  const pass = (ms: number): Promise<void> => clock.pass(ms);
  return { gateOf, work, done, pass, writing, opening };
}

describe('Opening a database', () => {
  it('waits for the writes under way, while later ones wait for it and keep their order', async () => {
    const { gateOf, work, done, pass, writing, opening } = machine();
    const [writer, opener] = [gateOf(1), gateOf(2)];
    void writer.write(work('a', 20));
    await pass(5);
    void opener.open(work('open', 20));
    void writer.write(work('b', 1));
    await pass(5);
    void writer.write(work('c', 2));
    await pass(100);
    expect(done.join(', ')).toBe('a begins, a ends, open begins, open ends, b begins, c begins, b ends, c ends');
    expect([...writing, ...opening]).toEqual([]);
  });

  it('does not wait for a process that asks for a write and goes on computing', async () => {
    const { gateOf } = machine();
    void gateOf(1).write(async () => {});
    expect(await gateOf(2).open(async () => 'open')).toBe('open');
  });

  it('gets its turn between the writes to a disk that takes 3 s for each', async () => {
    const { gateOf, work, done, pass } = machine();
    const writer = gateOf(1);
    const steadily = (): Promise<unknown> => writer.write(work('write', 3_000)).then(steadily);
    void steadily();
    await pass(10);
    void gateOf(2).open(work('open', 1));
    await pass(30_000);
    expect(done).toContain('open ends');
  });

  it('names a writer that stands still for 30 s, and lets the others write meanwhile', async () => {
    const { gateOf, work, done, pass, opening } = machine();
    void gateOf(1).write(work('stopped', Infinity));
    await pass(1);
    const refusal = gateOf(2)
      .open(work('open', 1))
      .catch((error: unknown) => error);
    void gateOf(3).write(work('other', 1));
    await pass(300);
    expect(done).toContain('other ends');
    await pass(30_000);
    expect(await refusal).toMatchObject({
      code: 'refused',
      detail: expect.stringContaining('process 1 has been writing to a.mdb for 30 s'),
    });
    expect([done.includes('open begins'), opening.size]).toEqual([false, 0]);
  });
});

describe('A write', () => {
  it('is refused without being made if an opener stands still for 30 s, and a later one still gets its turn', async () => {
    const { gateOf, work, done, pass, opening } = machine();
    const writer = gateOf(1);
    opening.add(2);
    const refusal = writer.write(work('first', 1)).catch((error: unknown) => error);
    await pass(20_000);
    void writer.write(work('second', 1));
    await pass(10_010);
    expect(await refusal).toMatchObject({ detail: expect.stringContaining('process 2 has been opening a.mdb') });
    opening.clear();
    await pass(10);
    expect(done).toEqual(['second begins', 'second ends']);
  });

  it('keeps openers away although one before it in its turn has thrown', async () => {
    const { gateOf, work, pass, writing } = machine();
    const writer = gateOf(1);
    const failure = writer.write(() => expect.unreachable('too large')).catch((error: Error) => error.message);
    void writer.write(work('good', 10));
    await pass(5);
    expect(await failure).toContain('too large');
    expect([...writing]).toEqual([1]);
  });

  it('that still waits is made before the lock is idle', async () => {
    const { gateOf, work, done, pass, opening } = machine();
    const writer = gateOf(1);
    opening.add(2);
    void writer.write(work('last', 1));
    void writer.idle().then(() => done.push('idle'));
    await pass(10);
    opening.clear();
    await pass(10);
    expect(done).toEqual(['last begins', 'last ends', 'idle']);
  });
});
