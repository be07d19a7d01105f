// The entry point of `@muster/store` for the other parts of Muster. The first group is for all users of objects.
export { Store } from './store.ts';
export type { GetOptions } from './store.ts';
export type { StoreCodec } from './serial/store-codec.ts';
export { findStore, openStore, openStores, registerStore } from './store-registry.ts';
export type { OpenStoreOptions, RegisteredStore, StoreConfig } from './store-registry.ts';
export { onGivenAway } from './given-away.ts';
export { referencesIn, storeCodec } from './serial/store-codec.ts';
export { registerSerializer, unregisterSerializer } from './serial/serializers.ts';
export type { Serializer } from './serial/serializers.ts';
export type { Algorithm, CompressOptions } from './serial/compress.ts';
export type { OperationMetrics, StoreMetrics } from './metrics.ts';
export { routed, storeNameOf } from './store-names.ts';
export { configFor, storeFor } from './store-registry.ts';
export { isLazy, lazy, refOf, resolve } from './lazy/lazy.ts';
export type { LazyOptions, Shape } from './lazy/lazy.ts';
export { resolveRefs, swapRefs } from './lazy/swap.ts';
export { UnresolvedRefs } from './lazy/unresolved.ts';
export { Owners } from './owned/owners.ts';
export { holdTokenHook, isHoldToken, lookingHook } from './owned/arrived.ts';
export { TransferPin, forOneJob } from './owned/transfer-pin.ts';
export { pinOf, forwardHolds, handOver, repack, repeatable, takeBack } from './owned/handover.ts';
export type { Owned, BorrowOptions, OwnOptions } from './owned/owned.ts';
export type { Borrowed } from './owned/borrowed.ts';
export type { Future } from './owned/future.ts';
export type { FollowOptions, Topic, TopicOptions } from './owned/topic.ts';
export { Scope } from './owned/lifetimes.ts';
export type { Lease } from './owned/lifetimes.ts';
export { BlockingReader, serveBlocking } from './lazy/blocking.ts';
export type { BlockingLink } from './lazy/blocking.ts';
export { isObjectRef, keyOf, ObjectRef, refHook } from './object-ref.ts';
export type { KeyLike, Resolver } from './object-ref.ts';
export { blameAnotherCopy, StoreError, storeCodes } from './errors.ts';
export type { StoreErrorCode, StoreErrorContext } from './errors.ts';

// For authors and users of connectors.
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
export { openConnector, registerConnector } from './connectors/open-connector.ts';
export type { OpenConnector } from './connectors/open-connector.ts';
export { isStoreFile, readStoreFile } from './backend/store-file.ts';
export { MemoryConnector } from './connectors/memory.ts';
export { BackendConnector } from './backend/backend-connector.ts';
export type { BackendConnectorOptions, ConnectorSeams } from './backend/backend-connector.ts';
export type { Backend, BackendItem } from './backend/backend.ts';
export { openEngine } from './connectors/storage-engine.ts';
export type { StorageEngine } from './connectors/storage-engine.ts';

// The object server: owners, borrowers, leases and futures.
export { ServerConnector } from './server/server-connector.ts';
export type { HoldOptions, KeepOptions } from './server/server-connector.ts';
export type { ObjectServerCoreStats } from './server/object-server-core.ts';
export type { WhenFull } from './server/memory-evictor.ts';

// For nodes that hold objects.
export { IdSource } from './id-source.ts';
export { objectOverhead, ObjectTable } from './objects/object-table.ts';
export type { Dropped, Found, ObjectOwner } from './objects/object-table.ts';
export { passingSole, FinalizedRefs } from './objects/finalized-refs.ts';
export { ObjectService } from './objects/object-service.ts';
export {
  atService,
  isServiceKey,
  soleMark,
  formatObjectKey,
  maxKeyBytes,
  parseObjectKey,
  looksLikeObjectKey,
} from './objects/object-key.ts';
export type { ObjectKey, ObjectName } from './objects/object-key.ts';

// For clients of a node's objects.
export { PeerResolver } from './objects/peer-resolver.ts';
export { ObjectClient } from './objects/object-client.ts';
export type { ObjectPort } from './objects/object-port.ts';
export { channelPort } from './objects/channel-port.ts';
export type { PassedPort } from './objects/channel-port.ts';
export { ByteCache } from './byte-cache.ts';

// The transfer protocol.
export { chunkFor, isObjectAsk } from './objects/transfer.ts';
export type { ObjectAsk } from './objects/transfer.ts';
