// The exports of `muster/engine`. The workspace imports `index.ts`, which has more.
export { EngineError } from './errors.ts';
export type { Conflict, EngineErrorCode } from './errors.ts';

export { Document } from './document/document.ts';
export type { UpdateOptions, WatchOptions } from './document/document.ts';
export type { Transaction, NewNode, Position } from './document/transaction.ts';
export type { NodeRef } from './document/reader.ts';
export type { DocumentNode, Filter, TextOptions } from './document/queries.ts';
export type { DocumentChange, NodeChange } from './document/owner.ts';
export { fromXml, toXml } from './document/xml.ts';
export type { Scope } from './document/scope.ts';

export { Engine } from './run/engine.ts';
export { RunHandle } from './run/run-handle.ts';
export type { EngineOptions, ExecuteOptions } from './run/engine.ts';
export type { RunResult } from './errors.ts';
export type { CheckpointOptions } from './plan/registration.ts';
export type { Plan, PlannedStep, PlanOptions, StartingPoint } from './plan/plan.ts';
export type { RunStatus, StepState } from './plan/execution.ts';
export type { Level, LineFilter, LogLine, RunLine } from './run/lines.ts';
export type { Overview, RunView, StepView } from './run/live-run.ts';

export { listRuns, removeRuns, Run } from './run/run.ts';
export type { RunOptions } from './run/run.ts';
export type { WaitOptions } from './run/ownership.ts';
export type { ListedRun, ResourceOptions } from './run/records.ts';
export type { RunDefinition } from './run/definition.ts';
