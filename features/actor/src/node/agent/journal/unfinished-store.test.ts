import type { LogStore } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { FragileLogs, overriding } from '../../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import { NodeDisk } from '../../../../../../tools/testkit/src/scripted/node-disk.ts';
import { ActorLogs } from './actor-logs.ts';
import { LogHandover } from '../placement/log-handover.ts';
import { entryKinds, lifeEntry, packEntry, pieceBytes } from './journal-entry.ts';
import { StoredActors } from '../archive/log-archive.ts';
import { moveLogs } from '../archive/move-logs.ts';

const event = packEntry(entryKinds.events, new Uint8Array(pieceBytes));
const long = [event, event, event];

/** Calls `before` ahead of each append to the log of the actor. */
function watched(store: LogStore, before: (count: number) => unknown): LogStore {
  let count = 0;
  const open: LogStore['open'] = (name) => {
    const log = store.open(name);
    const append: typeof log.append = async (...args) => (await before((count += 1)), log.append(...args));
    return name === 'k/1' ? overriding(log, { append }) : log;
  };
  return overriding(store, { open });
}

const cut = (store: LogStore): LogStore => watched(store, (count) => count > 1 && Promise.reject(new Error('killed')));
const nodeOn = (store: LogStore): ActorLogs => new ActorLogs('a', store, new NodeDisk());

function importInto(store: LogStore, backup = 'one'): Promise<void> {
  const stored = new StoredActors(store);
  return stored.importing(backup, () => stored.write('k/1', long));
}

describe('A store whose import has not ended', () => {
  it('serves no actor and no export, on running and on new nodes, until the import is repeated', async () => {
    const logs = new FragileLogs();
    const running = nodeOn(logs.store);
    await running.of('k/0');
    await expect(importInto(cut(logs.store))).rejects.toThrow('killed');
    for (const node of [running, nodeOn(logs.store)])
      for (const actor of ['k/1', 'k/2']) await expect(node.of(actor)).rejects.toThrow('"muster actors import" has');
    await expect(new StoredActors(logs.store).expectFinished()).rejects.toThrow('"muster actors import" has');
    await expect(importInto(logs.store, 'another')).rejects.toThrow('"muster actors import" has');
    await importInto(logs.store);
    expect(await (await running.of('k/1')).end()).toBe(3);
  });

  it('loses half a log if an operator accepts it', async () => {
    const { store } = new FragileLogs();
    const node = nodeOn(store);
    await node.of('k/0');
    await expect(importInto(cut(store))).rejects.toThrow('killed');
    expect(await node.accept()).toBe('logs');
    expect(await (await node.of('k/1')).end()).toBe(0);
  });
});

it('An import neither removes nor continues what a running actor writes just before it', async () => {
  const logs = new FragileLogs();
  const store = watched(logs.store, (count) => count === 1 && logs.store.open('k/1').append([lifeEntry('a'), event]));
  await expect(importInto(store)).rejects.toThrow('written to meanwhile');
  await nodeOn(logs.store).accept();
  expect(await logs.kinds('k/1')).toEqual([entryKinds.life, entryKinds.events]);
});

it('No actor starts from half a log that a node has handed to a shared store, until an operator gives it up', async () => {
  const { store } = new FragileLogs();
  await new LogHandover(store, 'b').take('k/1', { journey: '1', part: 0, values: [event], isLast: false });
  const node = nodeOn(store);
  await expect(node.of('k/1')).rejects.toThrow(/Only a part of the log.*accept a/);
  expect(await node.accept()).toBe('logs');
  expect(await (await node.of('k/1')).end()).toBe(0);
});

it('A move fails if a log grows after it was copied', async () => {
  const [from, { store }] = [{ store: NodeDisk.emptyLogs(), label: 'from' }, new FragileLogs()];
  const grow = (): Promise<number> => from.store.open('k/1').append([lifeEntry('a')]);
  await grow();
  await expect(moveLogs([from], { store: watched(store, grow), label: 'to' })).rejects.toThrow(
    'has changed while it was moved',
  );
});

it('A store whose move has not ended serves no actor, also on a node with a new data directory', async () => {
  const [from, { store }] = [{ store: NodeDisk.emptyLogs(), label: 'from' }, new FragileLogs()];
  for (const entry of long) await from.store.open('k/1').append([entry]);
  await expect(moveLogs([from], { store: cut(store), label: 'to' })).rejects.toThrow('killed');
  await expect(nodeOn(store).of('k/1')).rejects.toThrow('"muster actors move" has');
  const third = { store: NodeDisk.emptyLogs(), label: 'third' };
  await expect(moveLogs([{ store, label: 'to' }], third)).rejects.toThrow('"muster actors move" has');
  await moveLogs([from], { store, label: 'to' });
  expect(await (await nodeOn(store).of('k/1')).end()).toBe(3);
});
