/** The entry point of the conformance tests for event systems. */

export { eventsSuite } from './events-suite.ts';
export type { EventsSuiteOptions, TestTools } from './events-suite.ts';
export type { EventSystem } from './messages.ts';
