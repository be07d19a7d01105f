export { BackendError } from './backend-error.ts';
export type { BackendErrorCode } from './backend-error.ts';
export { importPeer } from './import-peer.ts';
export { Outage } from './outage.ts';
export { innermost, isBrokenConnection, isFullDisk, reasonOf } from './reason.ts';
