// The entry `muster/log/testing`: the suite with which users test a log store of their own.

export { logSuite } from './log-suite.ts';
export type { LogSuiteOptions, TestTools } from './log-suite.ts';
