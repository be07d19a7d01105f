// The entry of `@muster/rexi`: the protocol between coordinators and nodes, and the code that both sides share.
export type {
  Clock,
  Credential,
  DialOptions,
  Entropy,
  Identity,
  Keys,
  Link,
  LinkEnd,
  LinkHandler,
  Listener,
  ListenOptions,
  Party,
  Peer,
  Refusal,
  Role,
  RoleKey,
  ServiceDial,
  ServiceDialOptions,
  Timer,
  Transport,
} from './seams.ts';
export { capabilities, ownBuild } from './capabilities.ts';
export { peerOf, tooOld } from './peer.ts';
export type { Build, Capability } from './capabilities.ts';
export { holdProcess, onAbort, systemClock, systemEntropy } from '@muster/base';
export { placeOf, rendezvous, ringSize } from './key-hash.ts';
export { storedVersion } from './formats.ts';
export { chance, spoil } from './failpoint/selected.ts';
export { failpoints } from './failpoint/points.ts';
export type { Chance, Failpoint } from './failpoint/points.ts';

export { ClusterError, codes, JobError, ProtocolError } from '@muster/base';
export type { ErrorCode, ErrorContext } from '@muster/base';
export { checkOptions, isObject, shown } from '@muster/base';
export {
  isOwnName,
  isReservedName,
  rowsName,
  shownJobs,
  shownName,
  subscribeHandler,
  valueExpected,
} from './job-name.ts';
export type { ReservedName } from './job-name.ts';
export { kindsOf, verbsOf } from './verbs.ts';
export type { Caller } from './verbs.ts';
export { ancestorHandler, childVerbs } from './nested/child-messages.ts';
export type { ChildAnswer, ChildAsk, ChildBegin, ChildNotice, ChildVerb, StreamAsk } from './nested/child-messages.ts';
export { endedBy } from './ended-by.ts';
export { batchPart, isBatchPart } from './parts/batch-part.ts';
export type { BatchReply, ItemExit } from './parts/batch-part.ts';
export { keyOfItem, mapCallsPerNode, mapRules, noticesOf } from './query/map/map-options.ts';
export type { MapRunOptions } from './query/map/map-options.ts';
export { MapStream } from './query/map/map-stream.ts';
export type { MapPort, Settled } from './query/map/mapping.ts';
export { RowReader } from './row-reader.ts';
export type { RowSource } from './row-reader.ts';
export { jobWaits, onJobWaits } from './nested/job-waits.ts';
export type { JobWaits } from './nested/job-waits.ts';
export { errorHook, gatheredCodec } from './nested/error-hook.ts';
export {
  castTrace,
  castTraced,
  isCarrier,
  isCorrelationId,
  isTraceparent,
  isTracestate,
  spanIn,
  traceOf,
  traceOfPart,
} from './trace.ts';
export type { Trace } from './trace.ts';
export { CloseCode } from './close-code.ts';
export { constants, defaults, graceAtEnd, surelyDeadAfter } from './constants.ts';
export type { Constants } from './constants.ts';
export { startDefaults } from './start-defaults.ts';

export { formatRef, incarnationOf, maxCounter, parseRef } from './ref.ts';
export type { Ref } from './ref.ts';

export type * from './message/message.ts';
export { logLevels, mayAsk, operations, operationsOf } from './message/operations.ts';
export type {
  FailureFacts,
  HoldFacts,
  JobFacts,
  KillOrder,
  LogLevel,
  NodeFacts,
  OperationAnswers,
  OperationName,
  OperationTakes,
  SessionFacts,
} from './message/operations.ts';
export type {
  ActorFacts,
  ExecutorFacts,
  ExecutorState,
  FailureGroup,
  NodeEvent,
  NodeEventKind,
  NodeEvents,
  ObjectFacts,
  ObjectOwnerFacts,
  PartFacts,
} from './message/observations.ts';
export { plainCopy } from './query/reduction/keep.ts';
export { defaultMaxGroups, Groups } from './query/reduction/combined.ts';
export {
  comparatorOf,
  hasNullsFirst,
  isOrdered,
  isSameValue,
  kindOf,
  listComparatorOf,
  numberIn,
} from './query/reduction/order.ts';
export type { Collation, SortField, Sorting } from './query/reduction/order.ts';
export { Reducer } from './query/reduction/reducer.ts';
export { mergedRuns } from './query/reduction/runs.ts';
export { isRelation, orderOf } from './query/reduction/selection.ts';
export type { Finished, Selection } from './query/reduction/selection.ts';
export { buckets, groupsIn, Slicer } from './query/reduction/shuffle.ts';
export type {
  Bundle,
  BundleRow,
  PageRow,
  ReducerCommand,
  ReducerRow,
  ShuffleCommand,
} from './query/reduction/shuffle.ts';
export { layouts } from './message/layouts.ts';
export {
  bytes,
  flag,
  malformed,
  maxListed,
  maxTombstones,
  optional,
  Reader,
  rest,
  tagged,
  text,
  u32,
  u48,
  u8,
  Writer,
} from './message/layout.ts';
export type { Field, Fields, FieldWriter } from './message/layout.ts';
export type { Traffic as Lane, Layout } from './message/layouts.ts';
export type { Supports } from './message/codec.ts';
export { checkRole, decodeMessage, encodeMessage, trafficOf as laneOf, readMessage } from './message/codec.ts';

export { Channel } from './channel/channel.ts';
export type { ChannelHandler, ChannelOptions } from './channel/channel.ts';
export { readFrame } from './channel/frame.ts';
export { FrameMemory } from './channel/frame-memory.ts';
export { Liveness } from './channel/liveness.ts';
export { resume } from './channel/resume.ts';
export type { ResumeAnswer } from './channel/resume.ts';

export { BatchWriter } from './value/batch-writer.ts';
export { isShortAscii, StringCache, writeAscii } from './value/fast/string-cache.ts';
export { isLoadingNativeStrings } from './value/native-strings.ts';
export { withConversion } from './value/conversion.ts';
export { ValueCodec } from './value/value-codec.ts';
export type { FailedMessage, FailedMessageCommand } from './message/failed-messages.ts';
export type { ValueCodecOptions } from './value/value-codec.ts';
export type { RefHook, Snapshot } from './value/snapshot.ts';
export { firstRows, guard } from './value/guard.ts';
export {
  Attachments,
  binaryHead,
  binaryIn,
  maxStreams,
  onlyBytes,
  withAttachments,
  withInflows,
} from './value/attachments.ts';
export type { Takes } from './value/attachments.ts';
export { batchReadableBy, readableBy, withoutAttachments } from './value/older-peers.ts';
export { Inflow } from './flow/inflow.ts';
export { Outflow } from './flow/outflow.ts';
export type { ByteStream } from './flow/outflow.ts';
export { SendOrder } from './flow/send-order.ts';
export { HEADER, hasAttachments, hasEscapedKeys, unfitField } from './value/wire.ts';
export { isLarge, largeValues } from './value/large.ts';
export { largeMemory } from './large-memory.ts';
export { addBallast, replaceBallast } from './ballast.ts';
export { spill } from './spill.ts';
export { excess, largeLimits, shallowLimits, valueLimits } from './value/limits.ts';
export type { ValueLimits } from './value/limits.ts';

export { backoff, lateAttempts } from './backoff.ts';
export { acceptNodes } from './reverse-dial/accept-nodes.ts';
export type { AcceptOptions, NodeListener, OpenWaiting } from './reverse-dial/accept-nodes.ts';
export { ReachedNodes } from './reverse-dial/reach-nodes.ts';
export { authorityOf } from './handshake/authority.ts';
export { isId, newIdentity } from './handshake/identity.ts';
export { formatRoleKey, looksLikeRoleKey, parseRoleKey } from './handshake/role-key.ts';
export { Keyring, secretBytes, secretsIn, warnOfSecrets } from './handshake/keyring.ts';
export { certificateEnds, followEnds } from './transport/certificate-ends.ts';
export { subprotocol } from './handshake/transcript.ts';
export { checkTls, connectionCode, loadDialling, prepareTransport, wsTransport } from './transport/ws.ts';
export type { TlsOptions } from './transport/tls-source.ts';
export type { WsOptions } from './transport/ws.ts';
export { wsDefaults } from './transport/ws-limits.ts';
export type { WsLimits } from './transport/ws-limits.ts';
export { writeAtOnce } from './transport/fast/write-at-once.ts';
export { directTransport } from './transport/direct.ts';
export { memoryNetwork } from './transport/memory.ts';
export type { MemoryNetwork, MemoryOptions } from './transport/memory.ts';
export { changeRoster, digestOfRoster, isRoster, mergeRosters, sharedStoreOf } from './roster.ts';
export type { Roster, RosterEntry } from './roster.ts';
export { droppedResult, isQueuedPart, queuedOf, queuedPart, runsAlone, whenToAsk } from './parts/queued-part.ts';
export type { Queued, QueuedPart } from './parts/queued-part.ts';
export {
  holdingsFileName,
  mayBeStoredPart,
  replicatedPart,
  replicasKey,
  shardKey,
  shardMoved,
  shardMoving,
  shardPartOf,
  storedPart,
} from './parts/stored-shards.ts';
export type { Holdings, ShardCommand, ShardPart, StoredMap } from './parts/stored-shards.ts';
export { warningFields, warningIn } from './job-warning.ts';
export type { JobWarning } from './job-warning.ts';
export { aboutFormerQueue, isOfQueue, temporaryMark, workHandler } from './runner-pipe.ts';
export type { QueueRequest } from './runner-pipe.ts';
export type { FromRunner, QueueTrouble, RunnerSetup, ToRunner } from './runner-pipe.ts';
export { isFoundBy } from './failure-search.ts';
export { failureCodes, innermostError, verdictOf } from './verdict.ts';
export type { AttemptEnd } from './verdict.ts';
export type { Delivery, Receipt, SubscriptionPosition, SubscriptionRow, WakeArgs } from './parts/actor-mail.ts';
export { featuresOfKinds, firstQuestions } from './builtin-actors.ts';
export { movingMark } from './snapshot-commands.ts';
export type { SnapshotAnswer, SnapshotCommand, SnapshotPiece, SnapshotState } from './snapshot-commands.ts';
