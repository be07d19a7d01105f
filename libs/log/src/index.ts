// The entry of `@muster/log` for the other parts: the public API, and what only they need.

export * from './public.ts';
export { openLogs } from './open-logs.ts';

// For simulations, whose stores share records in arrays.
export { readRecord } from './backend/record.ts';
export { MemoryBackend } from './stores/memory.ts';
