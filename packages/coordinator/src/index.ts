// The entry of `@muster/coordinator`: what users see through `muster`, and what the other parts build on.

export type { DiscoveryInfo, NodeInfo } from './members/node-info.ts';
export type { AdmissionLimits } from './limits/admission.ts';
export type { AcceptOptions, ConnectOptions, Seams } from './hub/connect-options.ts';
export type { NodeOwner } from './hub/node-owner.ts';
export { nodesFromDns } from './members/dns-source.ts';
export type { DnsSourceOptions } from './members/dns-source.ts';
export { nodesFromFile } from './members/file-source.ts';
export type { FileSourceOptions } from './members/file-source.ts';
export type { ListedNodes, NodeSource } from './members/node-source.ts';
export { nodesFrom } from './members/nodes-from.ts';
export type {
  AllOptions,
  BroadcastOptions,
  CallOptions,
  CoverOptions,
  FoldOptions,
  GroupsOptions,
  HedgedOptions,
  MapOptions,
  MergeOptions,
  InlineUpTo,
  NodeQuestion,
  NoticeSource,
  Preference,
  QuorumOptions,
  RequestOptions,
  ScatterOptions,
  StreamOptions,
  UnorderedOptions,
} from './contract/options.ts';
export type { Shard, ShardMap } from './placement/shard-map.ts';
export { placeOf, rendezvous } from '@muster/rexi';
export type { CopyPlan, CopyReason, PartPlan, RequestPlan } from './explain/request-plan.ts';
export { ring, shardOf, sharesOf } from './placement/ring.ts';
export type { NodeShare, Ring, RingNode, RingOptions, RingShard } from './placement/ring.ts';
export { shardMap as checkedMap } from './hub/connect-options.ts';
export { moveCopy, splitShard } from './placement/change-ring.ts';
export type { CircuitState } from './session/circuit.ts';
export { rebalance } from './placement/rebalance.ts';
export type { MovePlan } from './placement/rebalance.ts';
export type { MoveOptions, MoveProgress } from './move/options.ts';
export type { Bookmark, ClusterLoad } from './contract/results.ts';
export type { RetryPolicy } from './contract/options.ts';
export type { Collation, MergeBy } from './contract/options.ts';
export { progressBar } from './progress/progress-bar.ts';
export type { ProgressBar, ProgressOptions } from './progress/progress-bar.ts';
export { RowStream } from './request/row-stream.ts';
export type { GatherStats } from './request/request-spec.ts';
export { QuorumError } from './operations/quorum-error.ts';
export type { QuorumResult } from './contract/results.ts';
export type { Group, PartialResult } from './contract/results.ts';
export type { MapStream } from '@muster/rexi';
export type { BroadcastResult, MapOutcome, PartOutcome, PartReply } from './contract/results.ts';
export { ScatterError } from './request/exit-error.ts';
export type { MissingPart } from './contract/results.ts';
export type { Wire } from './contract/sendable.ts';
export type { ActorCallOptions, ActorStreamOptions } from './contract/options.ts';
export type { NodeState } from './session/node.ts';

// For people and their tools.
export { operate, Operator } from './operator/operator.ts';
export type { Answers, JobSelection, KillOutcome, NodeAnswer, NodeFailure, Selection } from './operator/operator.ts';
export type { OperateOptions, OperatingRole } from './operator/options.ts';

// For the runner of queues.
export { DirectCasts, warnWithoutMap } from './children/direct-cast.ts';
export type { DirectCastEnd } from './children/direct-cast.ts';

// For the dashboard.
export { noGuardian } from './guardian/no-guardian.ts';
export { observerOf, shutdownOf } from './operator/observer-of.ts';

// For simulations, which put another guardian behind the same pipe.
export type { FromGuardian, ToGuardian } from './guardian/pipe.ts';
export type { GuardianEvents, GuardianProcess } from './guardian/guardian-supervisor.ts';

// The parts from which `muster` assembles a cluster handle, and actors their requests.
export { Children } from './children/children.ts';
export type { ChildrenOptions } from './children/children.ts';
export { coordinatorOf } from './children/direct-cast.ts';
export { checkName, checkRequest } from './contract/check-options.ts';
export type { ByKey, GroupStreamOptions } from './contract/options.ts';
export type { GroupStream } from './contract/results.ts';
export type { FirstOf, Sendable } from './contract/sendable.ts';
export { certificates, checkConnect, checkNodes, shardMap } from './hub/connect-options.ts';
export { Coordinator } from './hub/coordinator.ts';
export type { ClusterEvents } from './hub/coordinator.ts';
export { observeCluster } from './hub/observe-cluster.ts';
export { whenUp } from './hub/when-up.ts';
export { AcceptedNodes } from './members/accepted-nodes.ts';
export { infoOf, infoOfSource } from './members/node-info.ts';
export { isNodeSource } from './members/node-source.ts';
export { moveShards } from './move/move.ts';
export type { MoveResult } from './move/options.ts';
export { call, callAt, hedged } from './operations/call.ts';
export { groups } from './operations/groups.ts';
export { mapItems } from './operations/map.ts';
export { all, broadcast, quorum } from './operations/replies.ts';
export { cover, reduce, scatter, stream, streamAt } from './operations/scatter.ts';

export type { ActorName } from './contract/actor-name.ts';
export type { PartSpec } from './placement/placement.ts';
export { ChildArgs } from './request/request-spec.ts';
export type { RequestTarget } from './request/request-spec.ts';
