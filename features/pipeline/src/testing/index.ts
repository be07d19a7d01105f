// Exports the conformance tests for authors of pipeline storages.
export { storageSuite } from './storage-suite.ts';
export type { StorageSuiteOptions, TestTools } from './storage-suite.ts';
