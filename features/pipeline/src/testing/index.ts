export { storageSuite } from './storage-suite.ts';
export type { StorageSuiteOptions, TestTools } from './storage-suite.ts';
