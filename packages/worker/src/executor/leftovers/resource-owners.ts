// The ledger of the leftover check: records the resources and activity of each job, as the trackers report them through
// `Follower`, and decides when those of an ended job count as leftovers.

import type { Holder } from '../job-contexts.ts';
import type { CallSite } from './call-sites.ts';
import { withCallSite } from './call-sites.ts';

/** Something that goes on by itself until it is closed: a timer, a request, a server, a thread or a program. */
export interface OwnedResource {
  readonly holder: Holder;
  /** For the log: `an interval`. */
  readonly what: string;
  /** How long it may outlive its holder while other jobs run, in ms. Default: only as long as closing takes. */
  readonly grace?: number;
  /** It may be harmless, and so also has its grace while no job runs. Default: no. */
  readonly isDoubtful?: boolean;
  /** It is a request that began after its holder had ended, as tracers send their spans. Its traffic does not count. Default: no. */
  readonly isLate?: boolean;
  /** It is an HTTP request. Default: no. */
  readonly isRequest?: boolean;
  /** Whether it is a referenced timer that fires within its grace. Default: no. */
  isShort?(): boolean;
  /** Whether it is a referenced timer. Absent: it is no timer. */
  hasRef?(): boolean;
  callSite?: CallSite | undefined;
  /** Once false, it is forgotten. */
  isOpen(): boolean;
  /** Whether it counts as work at the moment. Default: yes. */
  counts?(): boolean;
}

/** An action by code of an ended holder. */
export interface Activity {
  /** For the log: `writes to a connection`. */
  readonly what: string;
  /** It may be part of a late request, which has a grace of its own. Default: no. */
  readonly isTraffic?: boolean;
  readonly callSite?: CallSite | undefined;
  /** Read at the next poll, since a timer may be unreferenced after its start. Default: yes. */
  counts?(): boolean;
}

/** How long a request may take that begins after its job, in ms. */
export const lateGrace = 5_000;

/** Closing takes a few ticks of the event loop, which last long in a busy process. So the number of polls counts too, not only the time. */
const minPolls = 3;

/** Activity within this time in ms is one occasion, such as a last request. A second occasion is work that goes on. */
const occasionMs = 1_000;

/** Maximum number of recorded activities per holder and poll. */
const maxActivities = 8;

/** Closed resources are removed from this number on. */
const sweepFrom = 64;

/**
 * Tracks which job started each timer, request or other resource in an executor, and decides whether an ended job has
 * left work running.
 */
export class ResourceOwners {
  readonly #all: Set<OwnedResource> = new Set();
  readonly #byHolder: WeakMap<Holder, Set<OwnedResource>> = new WeakMap();
  #limit = sweepFrom;
  /** Resources of ended holders: when the first poll found them, and how many polls have. */
  #suspects: Map<OwnedResource, { readonly since: number; readonly polls: number }> = new Map();
  readonly #activities: Map<Holder, Activity[]> = new Map();
  readonly #firstActive: WeakMap<Holder, number> = new WeakMap();

  /** Whether another poll is needed soon. */
  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  get size(): number {
    return this.#all.size;
  }

  add(resource: OwnedResource): void {
    const { holder } = resource;
    this.#byHolder.set(holder, (this.#byHolder.get(holder) ?? new Set()).add(resource));
    if (this.#all.add(resource).size >= this.#limit) this.#sweep();
  }

  hasRequests(holder: Holder): boolean {
    return this.has(holder, ({ isRequest }) => isRequest === true);
  }

  hasShortTimer(holder: Holder | undefined): boolean {
    return [...this.#all].some((each) => each.holder === holder && each.isShort?.() === true && each.isOpen());
  }

  /** The resources that ended holders were allowed to leave, without unreferenced timers. */
  get allowed(): OwnedResource[] {
    return [...this.#all].filter((each) => each.holder.mayLeave === true && each.isOpen() && each.hasRef?.() !== false);
  }

  /** The allowed leftovers that would end by themselves. */
  get unfinished(): OwnedResource[] {
    return this.allowed.filter(endsByItself);
  }

  /** Whether anything of any holder, running or not, is going to end by itself. */
  get hasPending(): boolean {
    return [...this.#all].some((each) => each.isOpen() && endsByItself(each));
  }

  has(holder: Holder, matches: (resource: OwnedResource) => boolean = () => true): boolean {
    const own = this.#byHolder.get(holder);
    return own !== undefined && [...own].some((each) => matches(each) && each.isOpen());
  }

  /** The call site of the first leftover. */
  get callSite(): CallSite | undefined {
    const isLeft = (each: OwnedResource): boolean => isDue(each.holder) && each.isOpen();
    return [...this.#all].find((each) => isLeft(each) && (each.hasRef?.() ?? each.counts?.() ?? true))?.callSite;
  }

  /** A holder that has ended does something. */
  note(holder: Holder, activity: Activity): void {
    const noted = this.#activities.get(holder) ?? [];
    if (noted.length < maxActivities) this.#activities.set(holder, [...noted, activity]);
  }

  /** The holder's activity so far no longer counts. */
  forgive(holder: Holder): void {
    this.#firstActive.delete(holder);
  }

  /** Describes the leftovers at this moment, when the only job has ended. Undefined: nothing. */
  left(): string | undefined {
    if (this.#all.size === 0) return undefined;
    const found = this.#ofEnded().find(({ isDoubtful }) => isDoubtful !== true);
    return found && leftBehind(found);
  }

  /** Describes work that has gone on for too long. Undefined: nothing. */
  poll(now: number, isIdle: boolean): string | undefined {
    const before = this.#suspects.keys();
    const left = this.#pollResources(now, isIdle);
    const late = [...before, ...this.#suspects.keys()].filter(({ isLate }) => isLate === true);
    return left ?? this.#pollActivities(now, new Set(late.map(({ holder }) => holder)));
  }

  #pollResources(now: number, isIdle: boolean): string | undefined {
    const before = this.#suspects;
    this.#suspects = new Map();
    for (const resource of this.#ofEnded()) {
      const { since, polls } = before.get(resource) ?? { since: now, polls: 0 };
      const grace = isIdle && resource.isDoubtful !== true ? 0 : (resource.grace ?? 0);
      if (polls + 1 >= minPolls && now - since >= grace) return leftBehind(resource);
      this.#suspects.set(resource, { since, polls: polls + 1 });
    }
    return undefined;
  }

  #pollActivities(now: number, requesting: ReadonlySet<Holder>): string | undefined {
    const noted = [...this.#activities];
    this.#activities.clear();
    for (const [holder, activities] of noted) {
      const activity = activities.find(
        (one) => !(one.isTraffic === true && requesting.has(holder)) && (one.counts?.() ?? true),
      );
      if (activity === undefined) continue;
      const first = this.#firstActive.get(holder) ?? now;
      if (now - first >= occasionMs)
        return withCallSite(`${holder.title} has ended, but still ${activity.what}`, activity.callSite);
      this.#firstActive.set(holder, first);
    }
    return undefined;
  }

  #ofEnded(): OwnedResource[] {
    this.#sweep();
    return [...this.#all].filter((resource) => isDue(resource.holder) && (resource.counts?.() ?? true));
  }

  #sweep(): void {
    for (const resource of this.#all) {
      if (resource.isOpen()) continue;
      this.#all.delete(resource);
      this.#byHolder.get(resource.holder)?.delete(resource);
    }
    this.#limit = Math.max(sweepFrom, 2 * this.#all.size);
  }
}

/** Whether the holder has ended and may leave nothing running. */
export function isDue({ isOver, mayLeave }: Holder): boolean {
  return isOver && mayLeave !== true;
}

/** Whether it is a request or a referenced timeout. */
export function endsByItself(resource: OwnedResource): boolean {
  return resource.grace !== undefined && resource.hasRef?.() !== false;
}

function leftBehind({ holder, what, callSite }: OwnedResource): string {
  return withCallSite(`${holder.title} left ${what} behind`, callSite);
}

/** The interface through which the trackers report the resources and activity of user code. */
export interface Follower {
  /** The holder of the running code, which starts something. Undefined: it is the jobs module, or unknown. */
  holder(): Holder | undefined;
  add(resource: OwnedResource): void;
  /** The holder does something. That only matters if it has ended. */
  note(holder: Holder, activity: Activity): void;
}
