// Builds the parts behind a `Cluster` handle: its coordinator, actors, queues and child requests. `Cluster` imports
// only their types, so that a process loads their code when it first connects.
import { hasWorkflows, Queues } from '@muster/queue/client';
import type { EventEmitter } from 'node:events';
import {
  all,
  broadcast,
  call,
  callAt,
  Children,
  Coordinator,
  coordinatorOf,
  cover,
  groups,
  hedged,
  isNodeSource,
  mapItems,
  moveShards,
  observeCluster,
  quorum,
  reduce,
  scatter,
  stream,
  streamAt,
  whenUp,
} from '@muster/coordinator';
import { ClusterActors, logMovesOf, rostersOf, snapshotMovesOf, subscribe, WakeUps } from '@muster/actor';
import type { ChildrenOptions, ClusterEvents, ConnectOptions, Seams } from '@muster/coordinator';
import type { PlainActor } from '@muster/actor';
import { finishMessages, shutdown } from './shutdown.ts';
import { followSessions } from './http2-sessions.ts';

/** The operations that the methods of a cluster run on its coordinator. */
export interface Operations {
  readonly all: typeof all;
  readonly broadcast: typeof broadcast;
  readonly call: typeof call;
  readonly cover: typeof cover;
  readonly groups: typeof groups;
  readonly hedged: typeof hedged;
  readonly mapItems: typeof mapItems;
  readonly moveShards: typeof moveShards;
  readonly quorum: typeof quorum;
  readonly reduce: typeof reduce;
  readonly scatter: typeof scatter;
  readonly shutdown: typeof shutdown;
  readonly finishMessages: typeof finishMessages;
  readonly stream: typeof stream;
  readonly whenUp: typeof whenUp;
}

const operations: Operations = {
  all,
  broadcast,
  call,
  cover,
  groups,
  hedged,
  mapItems,
  moveShards,
  quorum,
  reduce,
  scatter,
  shutdown,
  finishMessages,
  stream,
  whenUp,
};

export interface ClusterParts {
  readonly coordinator: Coordinator;
  readonly operations: Operations;
  readonly actors: ClusterActors;
  readonly subscribe: (kind: string, key: string, options?: object) => Promise<unknown>;
  readonly wakeUps: WakeUps;
  readonly queues: Queues;
  readonly children: Children;
}

/** The members of a cluster that its parts use. */
export type Handle = EventEmitter<ClusterEvents> &
  ChildrenOptions['caller'] & {
    actor(kind: string, key: string): PlainActor;
    nodes(): readonly { readonly jobs: readonly string[] }[];
  };

/** Creates the parts of a cluster, and connects them with each other. */
export function assemble(cluster: Handle, options: ConnectOptions, seams: Seams, hold: () => () => void): ClusterParts {
  const coordinator: Coordinator = new Coordinator(options, seams, {
    events: cluster,
    hold,
    changed: (node) => actors.changed(node),
    jobsChanged: (node) => void (options.reminders !== false && wakeUps.watch(node)),
    asked: (node, message) => children.handle(node, message),
  });
  const { giveUpActorsAfter: ms } = options;
  const actors = new ClusterActors({
    clock: seams.clock,
    isFixed: !isNodeSource(options.nodes),
    advisesGiveUp: coordinator.nodeOwner.advisesGiveUp,
    giveUpAfter: ms === undefined ? undefined : { ms, now: () => seams.clock.now() },
    nodes: () => coordinator.current().members,
    codec: () => coordinator.codec,
    whenAnyUp: (nodes) => coordinator.current().whenReachable([nodes], coordinator.constants.connect),
    journey: () => Buffer.from(seams.entropy.bytes(8)).toString('hex'),
    value: async (...request) => callAt(coordinator, ...request),
    stream: (...request) => streamAt(coordinator, ...request),
  });
  coordinatorOf.set(cluster, coordinator);
  rostersOf.set(cluster, actors.rosters);
  logMovesOf.set(cluster, actors.logMoves);
  snapshotMovesOf.set(cluster, actors.snapshotMoves);
  const wakeUps = new WakeUps({
    clock: seams.clock,
    ask: async (node, waitMs) =>
      options.seams?.standsBy?.(node.name) === false
        ? undefined
        : coordinator.nodeRequests.ask(node as Parameters<Coordinator['nodeRequests']['ask']>[0], 'actors-due', {
            ...(options.seams?.standsBy && { standsBy: true }),
            ...(waitMs !== undefined && { waitMs }),
          }),
    revive: () => void coordinator.current(),
    send: (name, message, args) => actors.wake(name, message, args),
    deliver: (delivery, message) => actors.deliver(delivery, message),
  });
  const { unread, constants } = coordinator;
  followSessions();
  const children = new Children({
    caller: cluster,
    isLeaving: (name, node) => actors.isLeaving(name, node),
    actor: (name) => actors.handle(name),
    refs: unread.hook,
    drop: async (key) => coordinator.resolver.drop(key, {}),
    clock: seams.clock,
    constants,
    maps: coordinator.follower,
  });
  const queues = new Queues({
    clock: seams.clock,
    entropy: seams.entropy,
    actor: (kind, key) => cluster.actor(kind, key),
    unpack: (bytes) => coordinator.codec.unpack(bytes),
    leaving: coordinator.shuttingDown.signal,
    hasWorkflows: () => hasWorkflows(cluster.nodes()),
  });
  observeCluster(coordinator);
  const subscribeTo: ClusterParts['subscribe'] = (kind, key, given) => {
    const { codec, leaving } = coordinator;
    const actorAt = (node: string | undefined): PlainActor => actors.handle({ kind, key, node });
    return subscribe({ actorAt, codec, clock: seams.clock, leaving: leaving.signal }, given);
  };
  return { coordinator, operations, actors, subscribe: subscribeTo, wakeUps, queues, children };
}
