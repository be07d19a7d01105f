// A worker thread of `run-seeds.ts`: runs the simulation for each seed that it receives, and replies with a report.
import { parentPort } from 'node:worker_threads';
import type { SeedRequest } from './run-seed.ts';
import { runSeed } from './run-seed.ts';

// Thousands of jobs fail, and nobody reads their stacks. When a failed seed is repeated, the stacks are complete.
Error.stackTraceLimit = 1;

// Requests arrive one at a time.
parentPort?.on('message', (order: SeedRequest) => {
  void runSeed(order).then((report) => parentPort?.postMessage(report));
});
