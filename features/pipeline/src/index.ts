// The public API of pipelines, which users import as `muster/batch`.
export { BatchClient } from './client.ts';
export type {
  BatchClientOptions,
  BatchListOptions,
  BatchPutOptions,
  BatchStreamOptions,
  ClaimOptions,
  ReserveOptions,
} from './options.ts';
export { BatchStream } from './batch-stream.ts';
export type { BatchPart } from './batch-stream.ts';
export { Claim } from './claim.ts';
export type { SomeRows } from './some-rows.ts';
export { fromArrow, type ArrowTable } from './arrow/from-arrow.ts';
export { toArrow } from './arrow/to-arrow.ts';
export { KeyedRows } from './keyed-rows.ts';
export { BatchMeta } from './meta.ts';
export { Room } from './room.ts';
export type { ArrayName, Column, Columns, TypedArray } from './columns/column.ts';
export { BatchError } from './errors.ts';
export type { BatchErrorCode } from './errors.ts';

// Which rows a claim gets.
export { balanced, groupsOf } from './samplers/samplers.ts';
export type { BalancedOptions } from './samplers/samplers.ts';
export type { Choice, ReadyRows, Sampler, Wanted } from './samplers/sampler.ts';

// The catalog, which tracks the rows.
export { catalog } from './catalog/actor.ts';
export { memoryCatalog } from './link.ts';
export type { CallBounds, CatalogHandle } from './link.ts';
export type {
  CatalogStatus,
  ColumnForm,
  ColumnPlaces,
  Located,
  PartitionOptions,
  PartitionStatus,
  TaskStatus,
} from './catalog/ops.ts';
export type { Runs } from './catalog/runs.ts';

// Storages, which hold the cells.
export type { CheckpointFacts } from './storage/checkpoint.ts';
export { unit } from './storage/unit.ts';
export { nodeUnits } from './storage/node-units.ts';
export type { NodeUnitsOptions, UnitCluster, UnitPlace } from './storage/node-units.ts';
export { registerStorage } from './storage/open-storage.ts';
export type { OpenStorage, StorageConfig } from './storage/open-storage.ts';
export type { BlockName, BlockStore, NamedBlock } from './storage/block-store.ts';
