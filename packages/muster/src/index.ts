// The main entry of the package: everything that users import from `muster`.
//
// Submitting jobs.
export { Cluster } from './starters.ts';
export type { LocalOptions } from './local/local-cluster.ts';
export type { StartOptions } from './start/options.ts';
export type { GuardedCluster } from './start/started.ts';
export { connect } from './cluster/connect.ts';
export {
  moveCopy,
  nodesFromDns,
  nodesFromFile,
  placeOf,
  progressBar,
  QuorumError,
  rebalance,
  rendezvous,
  ring,
  RowStream,
  ScatterError,
  shardOf,
  splitShard,
} from '@muster/coordinator';
export type {
  AcceptOptions,
  ActorCallOptions,
  ActorStreamOptions,
  AdmissionLimits,
  AllOptions,
  Bookmark,
  BroadcastOptions,
  BroadcastResult,
  CallOptions,
  CircuitState,
  Collation,
  ConnectOptions,
  CopyPlan,
  CopyReason,
  CoverOptions,
  DiscoveryInfo,
  DnsSourceOptions,
  FileSourceOptions,
  FoldOptions,
  GatherStats,
  Group,
  GroupsOptions,
  HedgedOptions,
  InlineUpTo,
  ListedNodes,
  MapOptions,
  MapOutcome,
  MapStream,
  MergeBy,
  MergeOptions,
  MissingPart,
  MoveOptions,
  MovePlan,
  MoveProgress,
  NodeInfo,
  NodeQuestion,
  NodeSource,
  NodeState,
  NoticeSource,
  PartialResult,
  PartOutcome,
  PartPlan,
  PartReply,
  Preference,
  ProgressBar,
  ProgressOptions,
  QuorumOptions,
  QuorumResult,
  RequestOptions,
  RequestPlan,
  RetryPolicy,
  Ring,
  RingNode,
  RingOptions,
  RingShard,
  ScatterOptions,
  Shard,
  ShardMap,
  StreamOptions,
  UnorderedOptions,
  Wire,
} from '@muster/coordinator';
export type {
  ActorDown,
  ActorHandle,
  ActorLink,
  ActorMonitor,
  ActorOf,
  LinkDown,
  PlainActor,
  TypedActor,
} from '@muster/actor';
export type { ClusterJobs, FunctionVerbs, GeneratorVerbs, QueuedJobs } from './cluster/typed.ts';
export type { ClusterLoad } from '@muster/coordinator';
export type { ShutdownOptions } from './cluster/shutdown.ts';

// Inspecting and operating a cluster.
export { operate, Operator } from '@muster/coordinator';
export type {
  Answers,
  JobSelection,
  KillOutcome,
  NodeAnswer,
  NodeFailure,
  OperateOptions,
  OperatingRole,
  Selection,
} from '@muster/coordinator';

// Writing jobs. `muster/jobs` exports only these.
export * from './jobs.ts';

// Starting nodes from code.
export { startNode } from './start-node.ts';
export type { LaneOptions, Log } from '@muster/worker';
export type { NodeOptions } from './node/extensions.ts';
export type { WorkerNode } from './node/start.ts';

// Supervising parts of a service.
export { startSupervisor, Supervisor, supervisorChild } from '@muster/worker';
export type {
  AutoShutdown,
  Backoff,
  ChildCount,
  ChildInfo,
  ChildSpec,
  ChildState,
  Exit,
  RestartPolicy,
  Running,
  Shutdown,
  Strategy,
  SupervisorEnd,
  SupervisorEvent,
  SupervisorOptions,
  SupervisorRules,
} from '@muster/worker';

// Types of settings, and of the facts that nodes report.
export type {
  Constants,
  FailureFacts,
  JobFacts,
  KillOrder,
  LogLevel,
  NodeFacts,
  SessionFacts,
  TlsOptions,
} from '@muster/rexi';
