import { parentPort } from 'node:worker_threads';
import type { SeedRequest } from './run-seed.ts';
import { runSeed } from './run-seed.ts';

// Thousands of jobs fail, and nobody reads their stacks. When a failed seed is repeated, the stacks are complete.
Error.stackTraceLimit = 1;

// One thread of a run over many seeds. It gets orders one by one, and answers each with a report.
parentPort?.on('message', (order: SeedRequest) => {
  void runSeed(order).then((report) => parentPort?.postMessage(report));
});
