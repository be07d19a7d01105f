import type { Holder } from '../job-contexts.ts';
import type { Place } from './places.ts';
import { withPlace } from './places.ts';

/** Something that goes on by itself until it is closed: a timer, a request, a server, a thread or a program. */
export interface Belonging {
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
  place?: Place | undefined;
  /** Once false, it is forgotten. */
  isOpen(): boolean;
  /** Whether it counts as work at the moment. Default: yes. */
  counts?(): boolean;
}

/** Something that code of an ended holder has done. */
export interface Activity {
  /** For the log: `writes to a connection`. */
  readonly what: string;
  /** It may be part of a late request, which has a grace of its own. Default: no. */
  readonly isTraffic?: boolean;
  readonly place?: Place | undefined;
  /** Asked at the next look, since a timer may be unreferenced after its start. Default: yes. */
  counts?(): boolean;
}

/** How long a request may take that begins after its job, in ms. */
export const lateGrace = 5_000;

/** Closing takes a few turns of the event loop, which last long in a busy process. So the looks count too, not only the time. */
const minLooks = 3;

/** Activity within this time in ms is one occasion, such as a last request. A second occasion is work that goes on. */
const occasionMs = 1_000;

/** Per holder and look. */
const maxActivities = 8;

/** Closed belongings are removed from this number on. */
const sweepFrom = 64;

/** Knows who has started what in an executor, and decides whether the work of an ended job goes on. */
export class Belongings {
  readonly #all: Set<Belonging> = new Set();
  readonly #byHolder: WeakMap<Holder, Set<Belonging>> = new WeakMap();
  #limit = sweepFrom;
  /** Belongings of ended holders: when the first look found them, and how many have. */
  #suspects: Map<Belonging, { readonly since: number; readonly looks: number }> = new Map();
  readonly #activities: Map<Holder, Activity[]> = new Map();
  readonly #firstActive: WeakMap<Holder, number> = new WeakMap();

  /** Whether another look is needed soon. */
  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  get size(): number {
    return this.#all.size;
  }

  add(belonging: Belonging): void {
    const { holder } = belonging;
    this.#byHolder.set(holder, (this.#byHolder.get(holder) ?? new Set()).add(belonging));
    if (this.#all.add(belonging).size >= this.#limit) this.#sweep();
  }

  hasRequests(holder: Holder): boolean {
    return this.has(holder, ({ isRequest }) => isRequest === true);
  }

  hasShortTimer(holder: Holder | undefined): boolean {
    return [...this.#all].some((each) => each.holder === holder && each.isShort?.() === true && each.isOpen());
  }

  /** What ended holders were allowed to leave, without unreferenced timers. */
  get allowed(): Belonging[] {
    return [...this.#all].filter((each) => each.holder.mayLeave === true && each.isOpen() && each.hasRef?.() !== false);
  }

  /** Those that would end by themselves. */
  get unfinished(): Belonging[] {
    return this.allowed.filter(endsByItself);
  }

  /** Whether anything of any holder, running or not, is going to end by itself. */
  get hasPending(): boolean {
    return [...this.#all].some((each) => each.isOpen() && endsByItself(each));
  }

  has(holder: Holder, matches: (belonging: Belonging) => boolean = () => true): boolean {
    const own = this.#byHolder.get(holder);
    return own !== undefined && [...own].some((each) => matches(each) && each.isOpen());
  }

  /** Where the first thing began that is left. */
  get place(): Place | undefined {
    const isLeft = (each: Belonging): boolean => isDue(each.holder) && each.isOpen();
    return [...this.#all].find((each) => isLeft(each) && (each.hasRef?.() ?? each.counts?.() ?? true))?.place;
  }

  /** A holder that has ended does something. */
  note(holder: Holder, activity: Activity): void {
    const noted = this.#activities.get(holder) ?? [];
    if (noted.length < maxActivities) this.#activities.set(holder, [...noted, activity]);
  }

  /** What the holder has done so far no longer counts. */
  forgive(holder: Holder): void {
    this.#firstActive.delete(holder);
  }

  /** What is left at this moment, when the only job has ended. Undefined: nothing. */
  left(): string | undefined {
    if (this.#all.size === 0) return undefined;
    const found = this.#ofEnded().find(({ isDoubtful }) => isDoubtful !== true);
    return found && leftBehind(found);
  }

  /** What has gone on for too long. Undefined: nothing. */
  look(now: number, isIdle: boolean): string | undefined {
    const before = this.#suspects.keys();
    const left = this.#lookAtBelongings(now, isIdle);
    const late = [...before, ...this.#suspects.keys()].filter(({ isLate }) => isLate === true);
    return left ?? this.#lookAtActivities(now, new Set(late.map(({ holder }) => holder)));
  }

  #lookAtBelongings(now: number, isIdle: boolean): string | undefined {
    const before = this.#suspects;
    this.#suspects = new Map();
    for (const belonging of this.#ofEnded()) {
      const { since, looks } = before.get(belonging) ?? { since: now, looks: 0 };
      const grace = isIdle && belonging.isDoubtful !== true ? 0 : (belonging.grace ?? 0);
      if (looks + 1 >= minLooks && now - since >= grace) return leftBehind(belonging);
      this.#suspects.set(belonging, { since, looks: looks + 1 });
    }
    return undefined;
  }

  #lookAtActivities(now: number, requesting: ReadonlySet<Holder>): string | undefined {
    const noted = [...this.#activities];
    this.#activities.clear();
    for (const [holder, activities] of noted) {
      const activity = activities.find(
        (one) => !(one.isTraffic === true && requesting.has(holder)) && (one.counts?.() ?? true),
      );
      if (activity === undefined) continue;
      const first = this.#firstActive.get(holder) ?? now;
      if (now - first >= occasionMs)
        return withPlace(`${holder.title} has ended, but still ${activity.what}`, activity.place);
      this.#firstActive.set(holder, first);
    }
    return undefined;
  }

  #ofEnded(): Belonging[] {
    this.#sweep();
    return [...this.#all].filter((belonging) => isDue(belonging.holder) && (belonging.counts?.() ?? true));
  }

  #sweep(): void {
    for (const belonging of this.#all) {
      if (belonging.isOpen()) continue;
      this.#all.delete(belonging);
      this.#byHolder.get(belonging.holder)?.delete(belonging);
    }
    this.#limit = Math.max(sweepFrom, 2 * this.#all.size);
  }
}

/** Whether nothing of the holder may go on. */
export function isDue({ isOver, mayLeave }: Holder): boolean {
  return isOver && mayLeave !== true;
}

/** Whether it is a request or a referenced timeout. */
export function endsByItself(belonging: Belonging): boolean {
  return belonging.grace !== undefined && belonging.hasRef?.() !== false;
}

function leftBehind({ holder, what, place }: Belonging): string {
  return withPlace(`${holder.title} left ${what} behind`, place);
}

/** Receives what user code starts in this process. */
export interface Follower {
  /** The holder of the running code, which starts something. Undefined: it is the jobs module, or unknown. */
  holder(): Holder | undefined;
  add(belonging: Belonging): void;
  /** The holder does something. That only matters if it has ended. */
  note(holder: Holder, activity: Activity): void;
}
