// Indexes the history of a simulated run by event, job, fault and guardian, for the invariants of the checker.
import type { Constants } from '@muster/rexi';
import type { HistoryEvent } from '../history/history.ts';

const nsPerMs = 1e6;

/** A job, as seen at its node, even if no agent or coordinator knew it. Times are virtual milliseconds. */
export interface JobStory {
  readonly ref: string;
  readonly incarnation: string;
  readonly node: string;
  readonly job: string;
  /** The job that has requested it. */
  readonly parent: string | undefined;
  readonly begun: number[];
  over: number | undefined;
  how: string;
  /** Whether its executor has died by itself. */
  died: boolean;
}

/** A fault with its duration and its targets. */
export interface FaultStory {
  readonly kind: string;
  readonly at: number;
  until: number;
  readonly hits: readonly string[];
  readonly ms: number;
  /** Identifies the fault in the event that reports its end. */
  readonly number: unknown;
}

/** A guardian, its coordinator and its lifetime. */
export interface GuardianStory {
  readonly incarnation: string;
  readonly number: number;
  /** The machine on which it runs. */
  readonly on: string;
  readonly up: number;
  gone: number | undefined;
}

/** Time in ms for a process to send the frame at which it will be killed. */
const fuse = 6_000;

/** The history of a run, indexed for the invariants. */
export class HistoryIndex {
  readonly events: readonly HistoryEvent[];
  readonly constants: Constants;
  readonly jobs: Map<string, JobStory> = new Map();
  readonly faults: FaultStory[] = [];
  readonly guardians: GuardianStory[] = [];
  /** When the coordinator of an incarnation was dead, fenced or closed. */
  readonly silent: Map<string, number> = new Map();
  /** The life of the coordinator's process to which each incarnation belongs. */
  readonly #lives: Map<string, number> = new Map();
  /** The machine of each incarnation. */
  readonly #homes: Map<string, string> = new Map();
  /** Sessions that ended because nobody had used them. */
  readonly #rested: Set<string> = new Set();
  readonly #byEvent: Map<string, HistoryEvent[]> = new Map();
  /** The end of the run. */
  readonly end: number;

  constructor(events: readonly HistoryEvent[], constants: Constants) {
    this.events = events;
    this.constants = constants;
    this.end = msOf(events.at(-1));
    for (const event of events) this.#read(event);
  }

  named(name: string): readonly HistoryEvent[] {
    return this.#byEvent.get(name) ?? [];
  }

  /** The events with these names, in order. */
  among(...names: readonly string[]): readonly HistoryEvent[] {
    const lists = names.map((name) => this.named(name)).filter(({ length }) => length > 0);
    return lists.length > 1 ? lists.flat().sort((a, b) => a.seq - b.seq) : (lists[0] ?? []);
  }

  /** Whether the session that an event is about ended because nobody had used it. */
  rested(event: HistoryEvent, node: string): boolean {
    return this.#rested.has(sessionOf(event, node));
  }

  /** The names of all nodes. */
  get nodes(): readonly string[] {
    return [...new Set(this.named('node-up').map(({ on }) => on))];
  }

  /** Faults that affected one of these targets in this period. */
  hitting(targets: readonly string[], from: number, to: number): FaultStory[] {
    return this.faults.filter(
      ({ at, until, hits }) => at <= to && until >= from && hits.some((hit) => targets.includes(hit)),
    );
  }

  calm(targets: readonly string[], from: number, to: number): boolean {
    return this.hitting(targets, from, to).length === 0;
  }

  /** The coordinator of an incarnation and its guardian, as targets of faults. */
  coordinatorOf(incarnation: string | undefined): readonly [coordinator: string, guardian: string] {
    return this.#homes.get(incarnation ?? '') === 'c2' ? ['c2', 'g2'] : ['c', 'g'];
  }

  /** When both the coordinator and all guardians of an incarnation had ended. Undefined: never. */
  orphaned(incarnation: string): number | undefined {
    const silent = this.silent.get(incarnation);
    if (silent === undefined) return undefined;
    const guards = this.guardians.filter((guardian) => guardian.incarnation === incarnation);
    return Math.max(silent, ...guards.map(({ gone }) => gone ?? Infinity));
  }

  /**
   * When a job must be gone if its lease ends at `at` + `ms` at the latest. If its agent was stopped meanwhile, this is later,
   * because the reaper then waits for one lease.
   */
  withStops(node: string, at: number, ms: number): number {
    const { lease } = this.constants;
    let limit = at + ms;
    for (const { kind, at: from, until } of this.hitting([node], at - lease, limit)) {
      if (kind.startsWith('stop')) limit = Math.max(limit, Math.min(until, from + 1.4 * lease) + 1_000);
      if (kind === 'drain' || kind === 'kill-agent') limit = Math.max(limit, at + ms + 1_000);
    }
    return limit;
  }

  #read(event: HistoryEvent): void {
    const known = this.#byEvent.get(event.event);
    if (known === undefined) this.#byEvent.set(event.event, [event]);
    else known.push(event);
    const at = msOf(event);
    switch (event.event) {
      case 'job-begun':
        return this.#begun(event, at);
      case 'node-rests':
        return void this.#rested.add(sessionOf(event, event.node ?? ''));
      case 'job-over':
        return this.#over(event, at);
      case 'fault':
        this.faults.push({
          kind: String(event['kind']),
          at,
          until: at + Number(event['ms']) + (event['frames'] === undefined ? 0 : fuse),
          hits: event['hits'] as string[],
          ms: Number(event['ms']),
          number: event['number'],
        });
        return;
      case 'over':
        return this.#healed(event, at);
      case 'guardian-up':
        // If a coordinator dies before its first session is accepted, no other event contains its machine.
        this.#homes.set(String(event.incarnation), event.on);
        this.guardians.push({
          incarnation: String(event.incarnation),
          number: Number(event['number']),
          on: event.on,
          up: at,
          gone: undefined,
        });
        return;
      case 'guardian-gone':
        for (const one of this.guardians) {
          if (one.incarnation === event.incarnation && one.number === event['number']) one.gone ??= at;
        }
        return;
      case 'session-up':
      case 'cast':
        this.#lives.set(String(event.incarnation), Number(event['life']));
        this.#homes.set(String(event.incarnation), event.on);
        return;
      case 'closed':
      case 'coordinator-gone':
        return this.#silenced(Number(event['life']), at);
      case 'fenced': {
        const guardian = this.guardians.findLast(({ on }) => on === event.on);
        if (guardian !== undefined && !this.silent.has(guardian.incarnation)) this.silent.set(guardian.incarnation, at);
        return;
      }
      default:
    }
  }

  #begun({ ref = '', on, ...event }: HistoryEvent, at: number): void {
    const known = this.jobs.get(ref);
    if (known !== undefined) return void known.begun.push(at);
    const [incarnation = ''] = ref.split('-');
    this.jobs.set(ref, {
      ref,
      incarnation,
      node: on,
      job: String(event['job']),
      parent: event['parent'] as string | undefined,
      begun: [at],
      over: undefined,
      how: '',
      died: false,
    });
  }

  #over(event: HistoryEvent, at: number): void {
    const job = this.jobs.get(event.ref ?? '');
    if (job === undefined) return;
    job.over ??= at;
    job.how ||= String(event['how']);
    job.died ||= event['died'] !== undefined;
  }

  #healed(event: HistoryEvent, at: number): void {
    if (event.on !== 'faults') return;
    const fault = this.faults.find(({ number }) => number !== undefined && number === event['number']);
    if (fault !== undefined) fault.until = at;
  }

  #silenced(life: number, at: number): void {
    for (const [incarnation, of] of this.#lives) {
      if (of === life && !this.silent.has(incarnation)) this.silent.set(incarnation, at);
    }
  }
}

/** Virtual milliseconds of an event. */
export function msOf(event: HistoryEvent | undefined): number {
  return (event?.at ?? 0) / nsPerMs;
}

function sessionOf({ incarnation, session }: HistoryEvent, node: string): string {
  return `${incarnation} ${session} ${node}`;
}
