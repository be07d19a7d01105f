// Tracks the running jobs that have made requests (parents), and the actors that they hold. A parent's end cancels its
// requests.
import type { Clock, Timer } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { ChildBegin } from '@muster/rexi';
import type { JobStreams } from '../session/job-streams.ts';
import type { ClusterNode } from '../session/node.ts';
import type { ReleasePin } from '../session/release-pin.ts';
import type { Casts, ChildRequest } from './child-request.ts';
import { ChunkedTransfers } from './chunked-transfers.ts';

/** A running job that has made requests. */
export class Parent {
  readonly node: ClusterNode;
  readonly counter: number;
  /** Its open requests, by the ids that it chose. */
  readonly requests: Map<number, ChildRequest> = new Map();
  /** The byte streams of its requests, which may outlast their answers. They stay until it leaves the request. */
  readonly streams: Map<number, JobStreams> = new Map();
  /** For each request with `keepsFiles`: the jobs whose files are dropped when this parent ends. */
  readonly keepers: (readonly Casts[])[] = [];
  readonly transfers: ChunkedTransfers = new ChunkedTransfers();
  holds: ChildBegin['holds'];
  /** Shared by its requests for the same release, since each item of its maps is one of them. */
  pin: ReleasePin | undefined;
  /** How long its requests may go on after its cast, in ms. */
  finishMs = 0;
  /** The timer that runs during `finishMs`. */
  finishing: Timer | undefined;

  constructor(node: ClusterNode, counter: number) {
    this.node = node;
    this.counter = counter;
  }
}

/** Whether messages to an actor wait until it has ended on this node. */
export type IsLeaving = (actor: { readonly kind: string; readonly key: string }, node: string) => boolean;

interface OfNode {
  readonly byCounter: Map<number, Parent>;
  readonly byActor: Map<string, Parent>;
}

/** Tracks the running jobs that have made requests, and the actors that they hold. */
export class Parents {
  readonly #nodes: WeakMap<ClusterNode, OfNode> = new WeakMap();
  /** The latest holder of each actor, on whichever node. */
  readonly #latest: Map<string, Parent> = new Map();
  readonly #isLeaving: IsLeaving;
  readonly #clock: Clock;
  /** Handlers of actors that run to their end. */
  readonly #finishing: Set<Parent> = new Set();
  #holders = 0;

  constructor(isLeaving: IsLeaving, clock: Clock) {
    this.#clock = clock;
    this.#isLeaving = isLeaving;
  }

  get holdActors(): boolean {
    return this.#holders > 0;
  }

  get areFinishing(): boolean {
    return [...this.#finishing].some(({ node }) => node.session.isOpen);
  }

  find(node: ClusterNode, counter: number): Parent | undefined {
    return this.#nodes.get(node)?.byCounter.get(counter);
  }

  holderOf(node: ClusterNode, actor: NonNullable<ChildBegin['actor']>): Parent | undefined {
    return this.#nodes.get(node)?.byActor.get(nameOf(actor));
  }

  latestHolderOf(actor: NonNullable<ChildBegin['actor']>): Parent | undefined {
    return this.#latest.get(nameOf(actor));
  }

  /** The running message that an actor's move waits for, if the actor is moving. */
  holderOfMove(actor: NonNullable<ChildBegin['actor']>): Parent | undefined {
    const holder = this.latestHolderOf(actor);
    return holder !== undefined && this.#isLeaving(actor, holder.node.name) ? holder : undefined;
  }

  /** The parent for a running job. Its requests are cancelled when it ends. */
  of(node: ClusterNode, counter: number): Parent {
    const known = this.find(node, counter);
    if (known !== undefined) return known;
    const parent = new Parent(node, counter);
    this.#at(node).byCounter.set(counter, parent);
    void node.session.casts.whenOver(counter).then(() => {
      if (parent.finishMs === 0 || !node.session.isOpen) this.#ended(parent);
      else parent.finishing = this.#clock.after(parent.finishMs, () => this.#ended(parent));
    });
    return parent;
  }

  /** Lets the requests of a job outlive its cast by `ms`. 0: the job has ended. */
  finish(node: ClusterNode, counter: number, ms: number): void {
    const parent = this.of(node, counter);
    parent.finishMs = ms;
    if (ms > 0) this.#finishing.add(parent);
    else this.#finishing.delete(parent);
    if (ms === 0 && parent.finishing !== undefined) this.#ended(parent);
  }

  /** Whether the job waits for answers. */
  listens(node: ClusterNode, counter: number): boolean {
    return node.session.casts.has(counter) || (node.session.isOpen && (this.find(node, counter)?.finishMs ?? 0) > 0);
  }

  hold(parent: Parent, holds: ChildBegin['holds']): void {
    if (holds === undefined || parent.holds !== undefined) return;
    parent.holds = holds;
    this.#holders += 1;
    // A message can start before the reply of the previous one has arrived here.
    const previous = this.holderOf(parent.node, holds);
    if (previous !== undefined && previous.counter >= parent.counter) return;
    this.#at(parent.node).byActor.set(nameOf(holds), parent);
    this.#latest.set(nameOf(holds), parent);
  }

  #ended(parent: Parent): void {
    const { node, counter, holds, requests } = parent;
    const { byCounter, byActor } = this.#at(node);
    parent.finishing?.cancel();
    this.#finishing.delete(parent);
    byCounter.delete(counter);
    if (holds !== undefined) this.#holders -= 1;
    if (holds !== undefined && this.holderOf(node, holds) === parent) byActor.delete(nameOf(holds));
    if (holds !== undefined && this.latestHolderOf(holds) === parent) this.#latest.delete(nameOf(holds));
    for (const request of requests.values()) request.cancel('The job that made this request has ended.');
    for (const streams of parent.streams.values()) streams.end(new ClusterError('cancelled', 'Its job has ended.'));
    for (const cast of parent.keepers.flat()) cast.node.session.dropFiles(cast.session, cast.counters);
  }

  #at(node: ClusterNode): OfNode {
    const own = this.#nodes.get(node) ?? { byCounter: new Map(), byActor: new Map() };
    this.#nodes.set(node, own);
    return own;
  }
}

export function nameOf({ kind, key }: NonNullable<ChildBegin['actor']>): string {
  return `${kind}/${key}`;
}
