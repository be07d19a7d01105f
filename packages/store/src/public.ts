// The API that users import as `muster/store`. The other packages import `index.ts`, which may change.
export { BackendConnector } from './backend/backend-connector.ts';
export { registerConnector } from './connectors/open-connector.ts';
export { openEngine } from './connectors/storage-engine.ts';
export { StoreError } from './errors.ts';
export { isLazy, lazy, refOf, resolve } from './lazy/lazy.ts';
export { ObjectRef } from './object-ref.ts';
export { Scope } from './owned/lifetimes.ts';
export { Owners } from './owned/owners.ts';
export { registerSerializer, unregisterSerializer } from './serial/serializers.ts';
export { ServerConnector } from './server/server-connector.ts';
export { findStore, openStore, registerStore } from './store-registry.ts';
export { Store } from './store.ts';
export type { BackendConnectorOptions, ConnectorSeams } from './backend/backend-connector.ts';
export type { Backend, BackendItem } from './backend/backend.ts';
export type {
  ByteStore,
  CallOptions,
  Capabilities,
  Connector,
  ConnectorConfig,
  ObjectStat,
  PutOptions,
  Reply,
} from './connector.ts';
export type { OpenConnector } from './connectors/open-connector.ts';
export type { StorageEngine } from './connectors/storage-engine.ts';
export type { StoreErrorCode, StoreErrorContext } from './errors.ts';
export type { LazyOptions, Shape } from './lazy/lazy.ts';
export type { OperationMetrics, StoreMetrics } from './metrics.ts';
export type { KeyLike, Resolver } from './object-ref.ts';
export type { Dropped, Found } from './objects/object-table.ts';
export type { Borrowed } from './owned/borrowed.ts';
export type { Future } from './owned/future.ts';
export type { Lease } from './owned/lifetimes.ts';
export type { BorrowOptions, Owned, OwnOptions } from './owned/owned.ts';
export type { FollowOptions, Topic, TopicOptions } from './owned/topic.ts';
export type { Algorithm, CompressOptions } from './serial/compress.ts';
export type { Serializer } from './serial/serializers.ts';
export type { WhenFull } from './server/memory-evictor.ts';
export type { HoldOptions, KeepOptions } from './server/server-connector.ts';
export type { OpenStoreOptions, StoreConfig } from './store-registry.ts';
export type { GetOptions } from './store.ts';
