export type { AppendOptions, Log, LogEntry, LogFence, LogStore, ReadOptions } from './log.ts';
export { LogError, logCodes } from './errors.ts';
export type { LogErrorCode, LogErrorContext } from './errors.ts';
export { openLogs } from './open-logs.ts';
export type { LogStoreConfig } from './open-logs.ts';
export { memoryLogs } from './stores/memory.ts';
export { BackedLogs } from './backend/backed-logs.ts';
export type { BackedLogsOptions, LogSeams } from './backend/backed-logs.ts';
export type { LogBackend, Span } from './backend/backend.ts';
