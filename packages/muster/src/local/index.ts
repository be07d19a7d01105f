export { NodeProcess } from '../managed/node-process.ts';
export type { HistoryLine, NodeProcessOptions } from '../managed/node-process.ts';
