import type { LogStore } from '@muster/log';
import { memoryLogs } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { overriding } from '../../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import { LogHandover } from './log-handover.ts';
import { entryKinds, packEntry } from '../journal/journal-entry.ts';

const bytes = (text: string): Uint8Array => Buffer.from(text);

/** Two nodes, each with logs of its own. */
function two(): readonly [LogStore, LogHandover, LogStore, LogHandover] {
  const [one, other] = [memoryLogs(), memoryLogs()];
  return [one, new LogHandover(one, 'a'), other, new LogHandover(other, 'b')];
}

async function valuesIn(store: LogStore, name: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { value } of store.open(name).read())
    found.push(value.length > 100 ? `${value.length}` : String(value));
  return found;
}

/** Gives the whole log, but for the last part if it is to break off. */
async function carry(from: LogHandover, to: LogHandover, journey: string, isCut = false): Promise<boolean> {
  let after = 0;
  for (let part = 0; ; part += 1) {
    const { values, last, isLast } = await from.give('a/k', after);
    if (isLast && isCut) return false;
    if (!(await to.take('a/k', { journey, part, values, isLast }))) return false;
    if (isLast) return true;
    after = last;
  }
}

describe('a log that only one node has', () => {
  it('is at one node at every moment while it goes to another, part by part', async () => {
    const [one, from, other, to] = two();
    const log = one.open('a/k');
    for (let n = 0; n < 5; n += 1) await log.append([new Uint8Array(200_000 + n)]);
    expect([await from.holding('a/k'), await to.holding('a/k')]).toEqual(['here', 'none']);
    expect(await carry(from, to, '1', true)).toBe(false);
    expect([await from.holding('a/k'), await to.holding('a/k')]).toEqual(['given', 'none']);
    // Another coordinator goes on from the beginning.
    expect(await carry(from, to, '2')).toBe(true);
    expect([await from.holding('a/k'), await to.holding('a/k')]).toEqual(['given', 'here']);
    await from.gone('a/k');
    expect(await from.holding('a/k')).toBe('none');
    expect(await valuesIn(other, 'a/k')).toEqual(['200000', '200001', '200002', '200003', '200004']);
    expect(await carry(from, to, '3')).toBe(false);
  });

  it.each([
    ['on this journey', ['1'], undefined, 'here'],
    ['on a later journey', ['1', '2'], true, 'given'],
    ['for a coordinator that names no journey', [], undefined, 'given'],
  ])('stays whole if it is to arrive in the store that it leaves %s', async (_, journeys, isOwn, holding) => {
    const [store, from] = two();
    const to = new LogHandover(store, 'b');
    for (let n = 0; n < 3; n += 1) await store.open('a/k').append([new Uint8Array(200_000)]);
    for (const journey of journeys) await from.depart('a/k', journey);
    const isTaken = await to.take('a/k', { journey: '1', part: 0, ...(await from.give('a/k', 0)) }, isOwn);
    expect([isTaken, await to.holding('a/k'), (await valuesIn(store, 'a/k')).length]).toEqual([false, holding, 3]);
  });

  it('never counts as here in an older copy when the node is killed as a newer one arrives', async () => {
    const [one, from, other, to] = two();
    for (const store of [one, other]) await store.open('a/k').append([bytes('x')]);
    await to.depart('a/k', '1');
    await from.depart('a/k', '2');
    const remove = async (name: string): Promise<void> => {
      await other.remove(name);
      if (name.startsWith('/leaving/')) throw new Error('killed');
    };
    await expect(carry(from, new LogHandover(overriding(other, { remove }), 'b'), '2')).rejects.toThrow('killed');
    expect(await to.holding('a/k')).toBe('none');
  });

  it('does not count as here when the node is killed before it has written the last part', async () => {
    const [, , other, to] = two();
    const part = { journey: '1', values: [bytes('x')] };
    await to.take('a/k', { ...part, part: 0, isLast: false });
    const append = (): Promise<never> => Promise.reject(new Error('killed'));
    const open = (name: string) => overriding(other.open(name), name === 'a/k' ? { append } : {});
    const dying = new LogHandover(overriding(other, { open }), 'b');
    await expect(dying.take('a/k', { ...part, part: 1, isLast: true })).rejects.toThrow('killed');
    expect(await to.holding('a/k')).toBe('none');
  });

  it('takes no part of a journey that a newer one has replaced, and none twice', async () => {
    const [, , other, to] = two();
    const take = (journey: string, part: number): Promise<boolean> =>
      to.take('a/k', { journey, part, values: [bytes(`${journey} ${part}`)], isLast: false });
    for (const journey of ['old', 'new']) await take(journey, 0);
    expect([await take('old', 1), await take('new', 1), await take('new', 1)]).toEqual([false, true, false]);
    expect(await valuesIn(other, 'a/k')).toEqual(['new 0', 'new 1']);
  });

  it('is not removed for the sake of an earlier journey', async () => {
    const [store, from] = two();
    await store.open('a/k').append([bytes('x')]);
    await from.depart('a/k', '2');
    await from.gone('a/k', '1');
    expect(await valuesIn(store, 'a/k')).toEqual(['x']);
  });

  it('says that it was trimmed, since its positions begin anew', async () => {
    const [one, from, other, to] = two();
    const log = one.open('a/k');
    for (const text of ['x', 'y', 'z']) await log.append([bytes(text)]);
    await log.trim(2);
    await carry(from, to, '1');
    expect(await valuesIn(other, 'a/k')).toEqual([String(packEntry(entryKinds.trimmed)), 'z']);
  });

  it('can be taken back before it has arrived, and is not removed then', async () => {
    const [one, from, , to] = two();
    await one.open('a/k').append([bytes('x')]);
    await carry(from, to, '1', true);
    await from.begin('a/k');
    await from.gone('a/k');
    expect([await from.holding('a/k'), await valuesIn(one, 'a/k')]).toEqual(['here', ['x']]);
  });
});
