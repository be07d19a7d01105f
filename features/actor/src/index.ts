// Declares actors, and calls them from a coordinator.
export { ClusterActors } from './client/cluster-actors.ts';
export type { ActorLink, LinkDown } from './client/link.ts';
export type { ActorDown, ActorMonitor } from './client/monitor.ts';
export { checkActorOptions } from './client/placement/actor-place.ts';
export { RosterAdmin, logMovesOf, rostersOf, snapshotMovesOf } from './client/placement/roster-admin.ts';
export { subscribe } from './client/subscription.ts';
export type { ActorHandle, ActorKinds, ActorOf, PlainActor, TypedActor } from './client/typed-actor.ts';
export { WakeUps } from './client/wake-ups.ts';
export type { ActorManner } from './node/define/actor-rules.ts';
export { actor, actorMark } from './node/define/actor.ts';
export type {
  Actor,
  ActorContext,
  ActorEnd,
  ActorOptions,
  HandlerContext,
  InitContext,
  LinkedEnd,
  MessageContext,
} from './node/define/actor.ts';
