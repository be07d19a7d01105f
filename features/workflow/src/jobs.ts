// The workflow exports for jobs modules: enough to define checkpoints and runs, without the engine that executes them.
export { checkpoint } from './run/checkpoint.ts';
export type { CheckpointContext } from './run/attempt.ts';
export type { CheckpointJob, CheckpointSettings } from './run/checkpoint.ts';
export { runs } from './run/runs.ts';
export type { Level } from './run/lines.ts';
export { defineRun } from './run/definition.ts';
export type { RunDefinition } from './run/definition.ts';
