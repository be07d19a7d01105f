export { importPeer } from './import-peer.ts';
export { innermost, isBrokenConnection, isFullDisk, reasonOf } from './reason.ts';
