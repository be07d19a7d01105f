import type { LogStore } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { NodeDisk } from '../../../../../../tools/testkit/src/scripted/node-disk.ts';
import { ActorLogs } from '../journal/actor-logs.ts';
import { DueIndex, dueLog } from '../reminders/due-index.ts';
import { LogHandover } from '../placement/log-handover.ts';
import { bringLogs, moveLogs } from './move-logs.ts';
import { identify } from '../journal/store-identity.ts';
import { withLog } from '../journal/whole-log.ts';

const place = (label: string, store: LogStore = NodeDisk.emptyLogs()) => ({ label, store });

async function write({ store }: { store: LogStore }, name: string, ...texts: string[]): Promise<void> {
  for (const text of texts) await withLog(store, name, (log) => log.append([Buffer.from(text)]));
}

function read({ store }: { store: LogStore }, name: string): Promise<string[]> {
  return withLog(store, name, async (log) => {
    const texts: string[] = [];
    for await (const { value } of log.read()) texts.push(Buffer.from(value).toString());
    return texts;
  });
}

it.each([
  ['another drain', ['old', 'new']],
  ['its own drain', ['old']],
])('A node brings a copy that had begun to leave, of which the store has half from %s', async (journey, expected) => {
  const [from, to] = [place('from'), place('to')];
  await write(from, 'k/1', 'old');
  await new LogHandover(from.store, 'a').depart('k/1', 'its own drain');
  const deliver = (part: number, text: string) =>
    new LogHandover(to.store, 'b').take('k/1', { journey, part, values: [Buffer.from(text)], isLast: part === 1 });
  await deliver(0, 'old');
  await bringLogs('a', await identify(from.store, 'id'), from.store, to);
  await deliver(1, 'new');
  expect(await read(to, 'k/1')).toEqual(expected);
});

describe('Moving logs to another store', () => {
  it('copies long logs of several stores, and may be repeated', async () => {
    const [a, b, to] = [place('a'), place('b'), place('to')];
    const long = ['x', 'y', 'z'].map((letter) => letter.repeat(200_000));
    await write(a, 'account/a/1', ...long);
    await write(b, 'account/2', 'one');
    expect([await moveLogs([a, b], to), await moveLogs([a, b], to)]).toEqual([2, 2]);
    expect([await read(to, 'account/a/1'), await read(to, 'account/2')]).toEqual([long, ['one']]);
  });

  it('takes a log that had begun to leave its node only if it has arrived nowhere', async () => {
    const [a, b, to] = [place('a'), place('b'), place('to')];
    for (const name of ['k/arrived', 'k/under way']) {
      await write(a, name, 'old');
      await new LogHandover(a.store, 'a').give(name, 0);
    }
    await write(b, 'k/arrived', 'old', 'new');
    await moveLogs([a, b], to);
    expect([await read(to, 'k/arrived'), await read(to, 'k/under way')]).toEqual([['old', 'new'], ['old']]);
  });

  it('replaces no log of the target by another one if both had begun to leave', async () => {
    const [from, to] = [place('from'), place('to')];
    await write(from, 'k/1', 'old');
    await write(to, 'k/1', 'old', 'new');
    for (const { store } of [from, to]) await new LogHandover(store, '').depart('k/1', '1');
    await expect(moveLogs([from], to)).rejects.toThrow('different logs of actor k/1');
    expect(await read(to, 'k/1')).toEqual(['old', 'new']);
  });

  it('takes the newer of two copies that had both begun to leave, or none if no store knows which that is', async () => {
    const [a, b, to] = [place('a'), place('b'), place('to')];
    await write(a, 'k/1', 'old');
    const values = ['old', 'new'].map((text) => Buffer.from(text));
    await new LogHandover(b.store, '').take('k/1', { journey: '1', part: 0, values, isLast: true, replaces: ['1'] });
    await new LogHandover(b.store, '').depart('k/1', '2');
    await new LogHandover(a.store, '').depart('k/1', '1');
    await moveLogs([a, b], to);
    expect(await read(to, 'k/1')).toEqual(['old', 'new']);
    await new LogHandover(b.store, '').forget('k/1', ['1']);
    await expect(moveLogs([a, b], place('other'))).rejects.toThrow('different logs of actor k/1');
  });

  it('wakes those actors in the new store that had a reminder in the old one', async () => {
    const [from, to] = [place('from'), place('to')];
    for (const name of ['k/due', 'k/idle']) await write(from, name, 'one');
    const [old, next] = [from, to].map(({ store }) => new DueIndex(store.open(dueLog('k')), 'a')) as [
      DueIndex,
      DueIndex,
    ];
    await old.mark('due', 1e12);
    await moveLogs([from], to);
    await next.refresh();
    expect(next.take(1e6, 10)).toEqual(['due']);
  });

  it('changes nothing if two stores have different logs of one actor, or are the same store', async () => {
    const [a, b, to] = [place('a'), place('b'), place('to')];
    await write(a, 'k/1', 'one');
    await write(b, 'k/1', 'other');
    await expect(moveLogs([a, b], to)).rejects.toThrow('a and b have different logs of actor k/1');
    await expect(moveLogs([a], b)).rejects.toThrow('a and b have different logs of actor k/1');
    await expect(moveLogs([a], place('again', a.store))).rejects.toThrow('a and again are the same store');
    expect([await a.store.list?.(''), await to.store.list?.('')]).toEqual([['k/1'], []]);
  });

  it('lets a node use only one of the two stores, also after the move was undone', async () => {
    const disk = new NodeDisk();
    const [from, to] = [place('from', disk.logs), place('to')];
    const start = ({ store }: { store: LogStore }) => new ActorLogs('a', store, disk);
    await start(from).begin('k/1');
    await write(from, 'k/1', 'one');
    await moveLogs([from], to);
    await expect(start(from).has('k/1')).rejects.toThrow('were moved to to');
    await expect(moveLogs([to], from)).rejects.toThrow('are outdated');
    await start(from).accept();
    expect(await start(from).has('k/1')).toBe(true);
    await expect(start(to).has('k/1')).rejects.toThrow('does not have their logs');
  });
});
