// The pipeline functions that the command line and the dashboard use. They read no cells, and are not part of
// `muster/batch`.
export { CatalogLink } from './link.ts';
export { readSetAside, readStatus, retrySetAside } from './status.ts';
export { listCheckpoints, removeCheckpoint } from './storage/checkpoint-list.ts';
export { openStorage } from './storage/open-storage.ts';
