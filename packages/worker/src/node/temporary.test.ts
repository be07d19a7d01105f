import { expect, it } from 'vitest';
import { vanishing } from './temporary.ts';

it.each([
  [{}, []],
  [{ isTemporary: true }, ['files', 'logs', 'snapshots']],
  [{ isTemporary: true, logs: { kind: 'postgres' } }, ['files', 'snapshots']],
  [{ isTemporary: true, logs: { kind: 'postgres' }, snapshotsInLogs: true }, ['files']],
  [{ isTemporary: true, snapshots: 'kept' }, ['files', 'logs']],
  [{ isTemporary: true, logs: { kind: 'memory' } }, []],
])('A node with %j warns of %j', (places, expected) => {
  expect(Object.entries(vanishing(places)).flatMap(([what, is]) => (is ? what : []))).toEqual(expected);
});
