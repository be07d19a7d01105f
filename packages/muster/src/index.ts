// For those who submit jobs.
export { Cluster } from './cluster.ts';
export type { LocalOptions } from './local/local-cluster.ts';
export type { StartOptions } from './start/options.ts';
export type { GuardedCluster } from './start/started.ts';
export {
  connect,
  moveCopy,
  nodesFromDns,
  nodesFromFile,
  placeOf,
  progressBar,
  QuorumError,
  rendezvous,
  rebalance,
  ring,
  RowStream,
  ScatterError,
  shardOf,
  splitShard,
} from '@muster/coordinator';
export type {
  ActorCallOptions,
  ActorDown,
  ActorHandle,
  ActorLink,
  ActorMonitor,
  ActorOf,
  ActorStreamOptions,
  AcceptOptions,
  AdmissionLimits,
  AllOptions,
  Bookmark,
  BroadcastOptions,
  BroadcastResult,
  CallOptions,
  CircuitState,
  ClusterJobs,
  ClusterLoad,
  ShutdownOptions,
  Collation,
  ConnectOptions,
  CopyPlan,
  CopyReason,
  CoverOptions,
  DiscoveryInfo,
  DnsSourceOptions,
  FileSourceOptions,
  FoldOptions,
  FunctionVerbs,
  GatherStats,
  GeneratorVerbs,
  Group,
  GroupsOptions,
  HedgedOptions,
  MergeOptions,
  InlineUpTo,
  LinkDown,
  ListedNodes,
  MapOptions,
  MapOutcome,
  MapStream,
  MergeBy,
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
  PartReply,
  QueuedJobs,
  QuorumOptions,
  QuorumResult,
  PartPlan,
  ProgressBar,
  Preference,
  ProgressOptions,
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
  PlainActor,
  TypedActor,
  UnorderedOptions,
  Wire,
} from '@muster/coordinator';

// For those who look into a cluster, and change what runs there.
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

// For those who write jobs: `muster/jobs` has these alone.
export * from './jobs.ts';

// For those who start nodes from code.
export { startNode } from './start-node.ts';
export type { LaneOptions, Log, NodeOptions, WorkerNode } from '@muster/worker';

// For parts of a service that are to be kept running.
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

// Errors.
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
