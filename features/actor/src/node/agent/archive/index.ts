// Reads and moves the stored state of actors while no node runs them.
export { copyEntries, entriesOf, explain, StoredActors } from './log-archive.ts';
export { moveLogs } from './move-logs.ts';
export { moveSnapshots } from './stored-snapshots.ts';
export { expectMoved } from './unmoved-folder.ts';
