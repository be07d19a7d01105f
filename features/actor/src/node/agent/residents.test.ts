import { virtualClock } from '@muster/base/testing';
import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import type { JobView } from '../../../../../packages/worker/src/contract/views.ts';
import type { ActorsOptions } from './actors-options.ts';
import { Actors } from './actors.ts';
import { KeyedMutex } from './keyed-mutex.ts';

class Inspected extends Actors {
  get inUse(): string[] {
    return [...this.residents.inUse()];
  }
}

it('A node keeps an actor from other copies while its first message waits for the roster', () => {
  const entry = { name: 'room.say', actor: { kind: 'room', rules: { durable: true } } };
  const actors = new Inspected({
    clock: virtualClock(),
    executors: { jobs: new Map([[entry.name, entry]]) },
    snapshots: {},
    logs: { bringAlong: () => undefined, lasts: true, isUnused: false, locks: new KeyedMutex() },
  } as unknown as ActorsOptions);
  const task = { shard: new ValueCodec().pack({ actor: 'lobby' }) };
  const job = { entry, task, session: { supports: () => true } } as unknown as JobView;

  actors.enter(job, { turn: () => undefined, refuse: () => undefined });
  expect([actors.all, actors.inUse]).toEqual([[], ['room/lobby']]);
  actors.leave(job);
  expect(actors.inUse).toEqual([]);
});
