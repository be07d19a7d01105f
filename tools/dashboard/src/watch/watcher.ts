// The dashboard's picture of the cluster. `Watcher` runs a `NodeWatch` for each node, and feeds their reports into the
// timeline, the history of the last hour, the list of clean-ups and the health check.
import type { Clock } from '@muster/base';
import type { NodeEvent, NodeFacts } from '@muster/rexi';
import type { Source } from '../source.ts';
import type { ClusterSample, NodeSample, Problem, Totals, View } from '../wire/events.ts';
import { problemsOf, worst } from './health.ts';
import { LastHour } from '../last-hour.ts';
import { sampleNode } from './sample-node.ts';
import { NodeWatch } from './node-watch.ts';
import { RecentFailures } from './recent-failures.ts';
import { TaskStream } from './task-stream.ts';
import type { CleanUp } from '../wire/answers.ts';

const drawn = ['running', 'waiting', 'done', 'failed', 'busy'] as const;

/** The polling interval in ms: for few nodes, for many nodes, and while no page is open. */
const [often, seldom, unseen] = [1_000, 5_000, 10_000];
/** More nodes than this are asked less often. */
const few = 200;
/** How often the list of nodes is read, in ms. */
const listMs = 5_000;
/** The most jobs per second that all nodes together report one by one. */
const maxRate = 4_000;
/** The most past events that are loaded for the first page, from all nodes together. */
const maxEarlier = 8_192;
/** Nodes forget events that nobody has asked for within 30 s. */
const rememberedMs = 28_000;
/** How long nodes are still asked when the last page was closed, in ms, because people reload pages. */
const lingerMs = 3_000;

export interface WatcherOptions {
  readonly source: Source;
  readonly clock: Clock;
  /** Asks the nodes also while nobody looks, so that the last hour has no gaps. */
  readonly always: boolean;
  /** Redacts the message of a failure for display. */
  readonly format: (message: string) => string;
  /** Called when the first page is opened, and when the last one is closed. */
  readonly seen: (isSeen: boolean) => void;
  /** The counts that queues add to the overview. */
  readonly queues?: () => { readonly waiting: number; readonly problems: readonly Problem[] };
}

const capacity = 2_000;
/** How long a late clean-up is a problem, in ms. */
const rememberMs = 600_000;

/** The longest clean-up that is promised, in ms: that of a service whose machine was lost. */
const promised = 5_500;

/** Collects the jobs and sessions that recently had to end early. */
class CleanUps {
  readonly #all: CleanUp[] = [];
  #count = 0;

  add(cleanUp: CleanUp): void {
    this.#count += 1;
    this.#all.push(cleanUp);
    if (this.#all.length > 2 * capacity) this.#all.splice(0, capacity);
  }

  /** The newest first. */
  get list(): readonly CleanUp[] {
    return this.#all.slice(-capacity).toReversed();
  }

  /** How many are too old for the list. */
  get more(): number {
    return Math.max(0, this.#count - capacity);
  }

  /** The recent clean-ups that took longer than promised. */
  late(now: number): { readonly node: string; readonly ms: number; readonly most: number }[] {
    return this.#all.flatMap(({ at, node, ms }) =>
      ms > promised && now - at < rememberMs ? [{ node, ms, most: promised }] : [],
    );
  }
}

/** Polls all nodes while at least one page is open, once for all pages. */
export class Watcher {
  readonly tasks: TaskStream = new TaskStream();
  readonly hour: LastHour<(typeof drawn)[number]> = new LastHour(drawn);
  readonly cleanUps: CleanUps = new CleanUps();
  readonly #failures: RecentFailures = new RecentFailures();
  readonly #options: WatcherOptions;
  readonly #nodes: Map<string, NodeWatch> = new Map();
  #viewers = 0;
  /** When the last page was closed. */
  #leftAt = -Infinity;
  /** Changes whenever a page opens or closes, so that a new page cancels the delayed stop. */
  #generation = 0;
  #isOn = false;
  #unlisted: string | undefined;
  #known: ClusterSample | undefined;

  constructor(options: WatcherOptions) {
    this.#options = options;
    if (options.always) this.#start();
  }

  get viewers(): number {
    return this.#viewers;
  }

  /** The state of each node that answers, by address. */
  get facts(): Map<string, NodeFacts> {
    return new Map(
      [...this.#nodes].flatMap(([address, { facts, silence }]) => (facts && !silence ? [[address, facts]] : [])),
    );
  }

  /** Registers an open page. Call the returned function when the page is closed. */
  join(): () => void {
    const now = this.#options.clock.now();
    if (this.#viewers === 0) this.#options.seen(true);
    if (this.#viewers === 0 && now - this.#leftAt > rememberedMs) this.tasks.since = now;
    this.#viewers += 1;
    this.#generation += 1;
    this.#start();
    for (const node of this.#nodes.values()) node.wake();
    let isOpen = true;
    return () => {
      if (!isOpen) return;
      isOpen = false;
      this.#viewers -= 1;
      const turn = (this.#generation += 1);
      if (this.#viewers > 0) return;
      this.#leftAt = this.#options.clock.now();
      this.#options.seen(false);
      if (this.#options.always) return;
      this.#options.clock.after(lingerMs, () => void (turn === this.#generation && this.stop()));
    };
  }

  /** Stops polling. */
  stop(): void {
    this.#isOn = false;
    this.#known = undefined;
    for (const node of this.#nodes.values()) node.stop();
    this.#nodes.clear();
  }

  /** The present state, the same for all pages within half a second. */
  look(): ClusterSample {
    const now = this.#options.clock.now();
    if (this.#known === undefined || now - this.#known.now >= often / 2) this.#known = this.#pollAll(now);
    return this.#known;
  }

  #start(): void {
    if (this.#isOn) return;
    this.#isOn = true;
    void this.#list();
    this.#record();
  }

  async #list(): Promise<void> {
    const { source, clock } = this.#options;
    try {
      const addresses = new Set(await source.addresses());
      if (!this.#isOn) return;
      this.#unlisted = undefined;
      for (const [address, node] of this.#nodes) if (!addresses.has(address)) this.#forget(node);
      for (const address of addresses) if (!this.#nodes.has(address)) this.#nodes.set(address, this.#watch(address));
    } catch (error) {
      this.#unlisted = (error as Error).message;
    }
    if (this.#isOn) clock.after(listMs, () => void (this.#isOn && this.#list()));
  }

  #record(): void {
    const { clock } = this.#options;
    clock.after(often, () => {
      if (!this.#isOn) return;
      this.hour.add(clock.now(), this.look().totals);
      this.#record();
    });
  }

  #forget(node: NodeWatch): void {
    node.stop();
    this.tasks.reconcile(node.name, [], Infinity, this.#options.clock.now());
    this.#nodes.delete(node.address);
  }

  #watch(address: string): NodeWatch {
    const { source, clock } = this.#options;
    return new NodeWatch({
      address,
      source,
      clock,
      every: () => (this.#viewers === 0 ? unseen : this.#nodes.size > few ? seldom : often),
      isSeen: () => this.#viewers > 0,
      rate: () => Math.max(10, Math.round(maxRate / this.#nodes.size)),
      earlier: () => Math.ceil(maxEarlier / this.#nodes.size),
      told: (node, events) => this.#onEvents(node, events),
      renewed: (node) => void this.#reconcile(node),
    });
  }

  #onEvents(node: NodeWatch, events: readonly NodeEvent[]): void {
    for (const given of events) {
      const event = this.#formatted(given);
      this.tasks.add(node.name, event);
      const { is, at, ms, dying, jobs = 1, job, cause = '' } = event;
      const took = is === 'clean' ? ms : dying;
      if (took !== undefined) this.cleanUps.add({ at, node: node.name, cause, ms: took, jobs, job });
      if (is === 'end' && event.code !== undefined) this.#failures.add(event);
    }
  }

  /** Redacts the message of a failure, which may hold personal data. */
  #formatted(event: NodeEvent): NodeEvent {
    const { is, dying, cause } = event;
    return is === 'end' && dying === undefined && cause !== undefined
      ? { ...event, cause: this.#options.format(cause) }
      : event;
  }

  /** Corrects the timeline with the jobs that the node really runs. */
  async #reconcile(node: NodeWatch): Promise<void> {
    const { source, clock } = this.#options;
    const asked = clock.now();
    const found = await source.jobs({ only: [node.address], limit: 4_096 }).catch(() => undefined);
    const jobs = found?.answers[0]?.value.jobs;
    if (jobs !== undefined) this.tasks.reconcile(node.name, jobs, asked, clock.now());
  }

  #pollAll(now: number): ClusterSample {
    const watched = [...this.#nodes.values()];
    const nodes = watched.map((node) => sampleNode(node, now)).sort((a, b) => byName(a.id, b.id));
    const facts = [...this.facts.values()];
    const queues = this.#options.queues?.();
    const problems = problemsOf({
      nodes,
      failures: this.#failures.ofLastMinute(now),
      late: this.cleanUps.late(now),
      avoided: facts.flatMap(({ node, circuits }) => (circuits > 0 ? [{ node, services: circuits }] : [])),
      full: facts.flatMap(({ node, objects }) => {
        const used = (objects['bytes'] ?? 0) / Math.max(1, objects['budget'] ?? Infinity);
        return used > 0.9 ? [{ node, used }] : [];
      }),
      ofQueues: queues?.problems,
      unlisted: this.#unlisted,
    });
    const allFailed = facts.reduce((sum, { ended }) => sum + (ended?.failed ?? 0), 0);
    const totals = { ...totalsOf(nodes, queues?.waiting ?? 0), allFailed };
    return { now: Math.round(now), level: worst(problems), problems, totals, nodes, unused: unusedAt(facts) };
  }
}

function unusedAt(nodes: readonly NodeFacts[]): View[] {
  const features = ['streams', 'actors', 'pipelines', 'runs', 'queues', 'objects'] as const;
  const used = nodes.flatMap(({ uses = [], queues, formerQueues, objects }) => [
    ...uses,
    (queues ?? formerQueues) && 'queues',
    objects['objects'] && 'objects',
  ]);
  return features.filter((view) => !used.includes(view));
}

function totalsOf(nodes: readonly NodeSample[], queued: number): Omit<Totals, 'allFailed'> {
  const sum = (of: 'running' | 'waiting' | 'done' | 'failed' | 'busy' | 'most'): number =>
    nodes.reduce((all, node) => all + (node.state === 'lost' ? 0 : (node[of] ?? 0)), 0);
  return {
    running: sum('running'),
    waiting: sum('waiting') + queued,
    done: sum('done'),
    failed: sum('failed'),
    busy: sum('busy'),
    most: sum('most'),
  };
}

/** `w2` comes before `w10`. */
function byName(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}
