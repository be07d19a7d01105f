export { logSuite } from './log-suite.ts';
export type { LogSuiteOptions, TestTools } from './log-suite.ts';
