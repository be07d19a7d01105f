// Exports the parts that a node needs to run queued jobs.
export type { Inside } from '../node-runner/node-runner.ts';
export { serveRunner } from '../node-runner/serve.ts';
export type { ServedRunner } from '../node-runner/serve.ts';
export { ContextWithQueues } from './context.ts';
export { QueueExtension } from './extension.ts';
export { queueKinds } from './kinds.ts';
