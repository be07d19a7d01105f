import { internals } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { override, swap } from './breaking.ts';

const { ObjectTable } = internals;

/** Bugs in the ownership and lifetime of objects. They are planted to test the simulation's checker. */
export const bugsOfObjects: readonly Planted[] = [
  {
    name: 'object-not-released',
    breaks: 'The objects of a session are released when it ends.',
    plant: () => swap(ObjectTable.prototype, 'endSession', () => () => undefined),
  },
  {
    name: 'object-of-a-job-not-released',
    breaks: 'If a job does not return the key of an object, the object is released with the job.',
    plant: () => swap(ObjectTable.prototype, 'endJob', () => () => undefined),
  },
  {
    name: 'object-released-with-its-job',
    breaks: 'An object whose key was returned belongs to the session.',
    plant: () => swap(ObjectTable.prototype, 'adopt', () => () => 0),
  },
  {
    name: 'large-object-forgotten',
    breaks: 'An object of any size exists as long as its owner.',
    plant: () =>
      override(ObjectTable.prototype, 'read', (real, name) => {
        const found = real(name);
        return found.is === 'here' && found.bytes.length > 60_000 ? { is: 'evicted' } : found;
      }),
  },
];
