// For the command line and the dashboard, which see no cells. Not a part of `muster/batch`.
export { CatalogLink } from './link.ts';
export { readSetAside, readStatus, retrySetAside } from './status.ts';
export { listCheckpoints, removeCheckpoint } from './storage/checkpoint-list.ts';
export { openStorage } from './storage/open-storage.ts';
