// The API that users import as `muster/log`. The workspace imports `index.ts`, which has more.
export type { AppendOptions, Log, LogEntry, LogFence, LogStore, ReadOptions } from './log.ts';
export { LogError } from './errors.ts';
export type { LogErrorCode } from './errors.ts';
export type { LogStoreConfig } from './open-logs.ts';
export { memoryLogs } from './stores/memory.ts';
export { BackedLogs } from './backend/backed-logs.ts';
export type { LogSeams } from './backend/backed-logs.ts';
export type { LogBackend, Span } from './backend/backend.ts';
