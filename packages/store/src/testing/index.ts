// The test tools for authors of connectors: the conformance suite, and a proxy that injects network faults.

export { connectorSuite } from './connector-suite.ts';
export type { SuiteOptions, TestTools } from './connector-suite.ts';
export type { FaultOptions } from './faults.ts';
export { FaultyProxy, type Fault } from '@muster/base/testing';
