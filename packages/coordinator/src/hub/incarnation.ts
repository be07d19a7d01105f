// One lifetime of a coordinator, from its start until it closes or is fenced. `Incarnation`:
// - owns the guardian, the nodes (`Members`) and the memory budget of streams;
// - admits requests and tracks them until they finish;
// - lets requests wait for nodes to come up, and builds the errors for nodes that do not;
// - at a fence, fails the requests that have begun, and moves the others to its successor.
import type { Clock, Entropy, ErrorCode, ErrorContext } from '@muster/base';
import { ClusterError, ShortLivedMap, within } from '@muster/base';
import type { Constants, Identity, Message, Transport, ValueCodec } from '@muster/rexi';
import { formatRef, graceAtEnd } from '@muster/rexi';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { GuardianSupervisorOptions } from '../guardian/guardian-supervisor.ts';
import { GuardianSupervisor } from '../guardian/guardian-supervisor.ts';
import type { AdmissionEffect, AdmissionLimits } from '../limits/admission.ts';
import { Admission } from '../limits/admission.ts';
import { Dials } from '../limits/dials.ts';
import { ReadBudget } from '../limits/read-budget.ts';
import { WindowBudget } from '../limits/window-budget.ts';
import { IdleSessionCloser } from '../members/idle-session-closer.ts';
import type { NodeList } from '../members/member-list.ts';
import { Members } from '../members/members.ts';
import { keepsObjects } from '../members/node-info.ts';
import type { RequestMetrics } from '../metrics/request-metrics.ts';
import { NodeSpeeds } from '../placement/node-speeds.ts';
import { CallRebalancer } from '../placement/call-rebalancer.ts';
import { ClusterNode } from '../session/node.ts';
import type { Note } from '../session/session.ts';
import { PauseDetector } from '../session/pause-detector.ts';

export interface IncarnationOptions extends Omit<GuardianSupervisorOptions, 'fenced'> {
  /** The nodes that are known at its start. */
  readonly list: NodeList;
  /** Whether lists come from a source, so that nodes can join and leave. */
  readonly isDynamic: boolean;
  readonly entropy: Entropy;
  readonly transport: Transport;
  readonly codec: ValueCodec;
  /** Decodes rows a second time, e.g. for bookmarks. It does not take over objects from them. */
  readonly readingCodec: ValueCodec;
  /** Releases the objects of rows that nobody will read. */
  readonly release: (rows: readonly unknown[]) => void;
  /** Drops the object of a reply that nobody will read. */
  readonly discard: (reply: Uint8Array) => void;
  readonly admission: Required<AdmissionLimits>;
  readonly metrics: RequestMetrics;
  /** After how many ms without use a session ends. Infinity: never. */
  readonly rest: number;
  readonly note: Note | undefined;
  /** Keeps the process alive until the returned function is called. */
  readonly hold: () => () => void;
  readonly changed: (node: ClusterNode) => void;
  /** A node is not up, for a reason that was not reported yet. */
  readonly troubled: (node: ClusterNode) => void;
  /** A node has announced its jobs. */
  readonly jobsChanged?: (node: ClusterNode) => void;
  /** This incarnation is over. */
  readonly fenced: (why: string) => void;
  /** The incarnation after this one, in which waiting requests begin. @throws ClusterError if the cluster handle is closed */
  readonly next: () => Incarnation;
  readonly other: (node: ClusterNode, message: Message) => void;
  /** Asks a node about itself. */
  readonly ask: (node: ClusterNode, question: 'stats' | 'ping') => Promise<unknown>;
}

/** Maximum number of nodes in an error message. */
const maxNamed = 10;

/** Memory for batches is freed after this many ms without use. */
const trimMs = 5_000;

/** A request as admission sees it. See `RequestSpec`. */
interface AdmissionSpec {
  readonly priority: number;
  readonly isOrder?: boolean | undefined;
  readonly isBackground?: boolean | undefined;
  readonly isChild?: boolean | undefined;
}

/** A running request. */
export interface OpenRequest {
  readonly spec: AdmissionSpec;
  /** Whether jobs may have been cast for it. */
  readonly hasBegun: boolean;
  /** Its incarnation was declared dead before it had begun, so it begins in this one. */
  moveTo(incarnation: Incarnation): void;
  currentPlan(): RequestPlan;
  fail(code: ErrorCode, message: string, context?: ErrorContext): void;
}

/** The state of a running request. */
interface OpenState {
  /** Allows the process to exit. */
  readonly release: () => void;
  /** Called when the request was admitted or refused. Absent: it was admitted at once. */
  decided?: () => void;
}

/**
 * One lifetime of a coordinator. It owns the guardian, the nodes, the memory for rows, and the running requests. If
 * the coordinator is declared dead, all of them end together.
 */
export class Incarnation {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly constants: Constants;
  readonly codec: ValueCodec;
  readonly readingCodec: ValueCodec;
  readonly release: IncarnationOptions['release'];
  readonly guardian: GuardianSupervisor;
  readonly members: Members;
  /** The error that ended this incarnation. Undefined: it is running. */
  over: ClusterError | undefined;
  readonly windows: WindowBudget;
  readonly metrics: RequestMetrics;
  readonly readBudget: ReadBudget;
  readonly speeds: NodeSpeeds = new NodeSpeeds();
  readonly rebalancer: CallRebalancer = new CallRebalancer();
  readonly admission: Admission<OpenRequest>;
  /** Requests of jobs. They must not queue behind requests of callers, which may wait for these jobs. */
  readonly #children: Admission<OpenRequest>;
  readonly #isDynamic: boolean;
  readonly #identity: Identity;
  readonly #hold: () => () => void;
  readonly #requests: ShortLivedMap<OpenRequest, OpenState> = new ShortLivedMap();
  readonly #waiting: Set<() => void> = new Set();
  readonly #pauseDetector: PauseDetector;
  readonly #idleCloser: IdleSessionCloser | undefined;
  #lastRequest = 0;
  #isTrimming = false;
  /** Whether it has the nodes with which it begins. */
  #isSetUp = false;

  constructor(options: IncarnationOptions) {
    const { clock, entropy, constants, identity, codec, hold, fenced } = options;
    this.clock = clock;
    this.entropy = entropy;
    this.constants = constants;
    this.codec = codec;
    this.readingCodec = options.readingCodec;
    this.metrics = options.metrics;
    this.release = options.release;
    this.#isDynamic = options.isDynamic;
    this.#identity = identity;
    this.#hold = hold;
    this.windows = new WindowBudget(constants);
    this.readBudget = new ReadBudget(clock);
    this.admission = new Admission(options.admission);
    this.#children = new Admission({ ...options.admission, waiting: 0 });
    this.guardian = new GuardianSupervisor({
      ...options,
      fenced: (why, error) => this.#over(error, () => fenced(why), options.next),
    });
    this.members = this.#newMembers(options);
    this.members.take(options.list);
    this.#isSetUp = true;
    const noticed = (): void => this.nodes.forEach((node) => node.doubt());
    this.#pauseDetector = new PauseDetector({ clock, constants, noticed });
    if (options.rest < Infinity) {
      const keeps = async (node: ClusterNode): Promise<boolean> => keepsObjects(await options.ask(node, 'stats'));
      this.#idleCloser = new IdleSessionCloser({
        clock,
        limit: options.rest,
        nodes: () => this.nodes,
        keepsObjects: keeps,
      });
    }
  }

  #newMembers(options: IncarnationOptions): Members {
    const { clock, entropy, constants, transport, identity, secret, other, note, isDynamic, ask } = options;
    const { guardian, speeds } = this;
    const dials = new Dials(transport);
    const notice =
      (tell: (node: ClusterNode) => void) =>
      (node: ClusterNode): void => {
        tell(node);
        this.wake();
      };
    const about = { clock, entropy, constants, dials, identity, secret, guardian, other, ask, note };
    return new Members({
      clock,
      constants,
      isDynamic,
      listed: (change) => {
        // The first list is not a change.
        if (isDynamic && this.#isSetUp) this.metrics.listed.of(change).add();
      },
      keepsObjects: async (node) => keepsObjects(await ask(node, 'stats')),
      changed: notice((node) => {
        if (node.state === 'up' && this.#requests.size > 0) this.rebalancer.joined(node, this.nodes);
        options.changed(node);
      }),
      troubled: notice(options.troubled),
      jobsChanged: notice((node) => options.jobsChanged?.(node)),
      connect: (addresses, hooks) =>
        new ClusterNode({
          ...about,
          ...hooks,
          discard: options.discard,
          hold: options.hold,
          addresses,
          lost: () => this.metrics.sessionsLost.add(),
          slowness: ({ name }) => speeds.slownessOf(name, clock.now()),
        }),
    });
  }

  /** The currently known nodes. */
  get nodes(): readonly ClusterNode[] {
    return this.members.all;
  }

  get id(): string {
    return this.#identity.incarnation;
  }

  /** Returns an id for the next request: the incarnation and a number. */
  nextRequest(): string {
    this.#lastRequest += 1;
    return `${this.id}/${this.#lastRequest}`;
  }

  ref(counter: number): string {
    return formatRef({ incarnation: this.id, counter });
  }

  /** Finds a node by id, or by address until its id is known. */
  node(name: string): ClusterNode | undefined {
    return this.members.find(name);
  }

  /** Whether such a request would be admitted at once. */
  hasRoomFor(spec: AdmissionSpec): boolean {
    return this.#admissionFor(spec).hasRoom;
  }

  /** Registers a request. If it has to wait, the returned promise resolves when it was admitted or refused. */
  admit(request: OpenRequest): Promise<void> | undefined {
    const now = this.#pauseDetector.check();
    const state: OpenState = { release: request.spec.isBackground === true ? () => undefined : this.#hold() };
    this.#requests.set(request, state);
    if (request.spec.isOrder === true) return undefined;
    const effects = this.#admissionFor(request.spec).add(request, request.spec.priority, now);
    if (effects[0]?.do === 'run') return undefined;
    const isDecided = effects.some((effect) => effect.request === request);
    const room = isDecided ? undefined : new Promise<void>((resolve) => (state.decided = resolve));
    this.#perform(effects);
    return room;
  }

  finish(request: OpenRequest): void {
    const state = this.#requests.get(request);
    if (state === undefined) return;
    this.#requests.delete(request);
    this.#perform(this.#admissionFor(request.spec).remove(request, this.clock.now()));
    state.decided?.();
    state.release();
    this.#trimLater();
  }

  /** Gives the memory for batches back when no stream needs it any more. */
  #trimLater(): void {
    const { batches } = this.windows;
    if (this.#isTrimming || !batches.hasUnused) return;
    this.#isTrimming = true;
    this.clock.after(trimMs, () => {
      this.#isTrimming = false;
      batches.trim();
      this.#trimLater();
    });
  }

  /** The plans of the oldest running requests so far. */
  plans(limit: number): RequestPlan[] {
    const plans: RequestPlan[] = [];
    for (const request of this.#requests.keys()) {
      if (plans.length >= limit) break;
      if (request.spec.isOrder !== true) plans.push(request.currentPlan());
    }
    return plans;
  }

  #admissionFor({ isChild }: AdmissionSpec): Admission<OpenRequest> {
    return isChild === true ? this.#children : this.admission;
  }

  #perform(effects: readonly AdmissionEffect<OpenRequest>[]): void {
    for (const effect of effects) {
      if (effect.do === 'refuse') refuse(effect.request, effect.retryAfter);
      else this.#requests.get(effect.request)?.decided?.();
    }
  }

  /** Resolves when the job of this counter cannot run any more, wherever it was cast. */
  async whenSurelyDead(counter: number): Promise<void> {
    const { killGrace } = this.constants;
    await Promise.all(Array.from(this.members.remembered, (node) => node.session.whenSurelyDead(counter, killGrace)));
  }

  /**
   * The error for a node that takes no jobs. `replicas`: the alternatives. If none of them exists, a retry will not
   * help.
   */
  unreachable(name: string, job: string, replicas: readonly string[] = [name]): ClusterError {
    const node = this.node(name);
    if (node === undefined) return this.#unknown(name, job, replicas);
    if (node.state === 'draining') {
      const context = { job, node: name, retryAfter: node.msUntilGone };
      return new ClusterError('maintenance', 'The node is draining and accepts no new jobs.', context);
    }
    if (node.session.isBlocked) {
      const text = `The node does not read; ${node.session.queued} bytes are waiting for it, so it gets no more jobs now.`;
      return new ClusterError('overloaded', text, { job, node: name });
    }
    const why = node.trouble === undefined ? '.' : `: ${node.trouble.text}`;
    return new ClusterError('down', `The node is not up (${node.state})${why}`, {
      job,
      node: name,
      cause: node.trouble,
    });
  }

  /** The error for an unknown node. It is retryable if the next list may contain the node. */
  #unknown(name: string, job: string, replicas: readonly string[]): ClusterError {
    const { members, nodes } = this;
    const isFinal = !this.#isDynamic && !members.hasUnnamed && !replicas.some((replica) => this.node(replica));
    const some = nodes.slice(0, maxNamed).map((other) => other.name);
    const more = nodes.length > some.length ? ` and ${nodes.length - some.length} more` : '';
    const text = `There is no node "${name}" in the cluster; there are ${some.join(', ')}${more}.`;
    return new ClusterError(isFinal ? 'bad_options' : 'unreachable', text, { job, node: name });
  }

  /**
   * Resolves after `ms`, or as soon as each group has a node that is up or none that may come up. `suffices` can accept
   * fewer groups. Undefined: at once, which is the usual case.
   */
  whenReachable(
    groups: readonly (readonly string[])[],
    ms: number,
    suffices: (isUp: (group: number) => boolean) => boolean = () => false,
  ): Promise<void> | undefined {
    const isSettled = (names: readonly string[]): boolean =>
      this.hasUp(names) || !names.some((name) => this.#mayBeUp(name));
    // Nodes become reachable one by one. Groups that were complete are only checked again when all others are.
    let first = 0;
    const areSettled = (): boolean => {
      const known = first;
      while (first < groups.length && isSettled(groups[first] ?? [])) first += 1;
      if (first < groups.length) return false;
      first = 0;
      while (first < known && isSettled(groups[first] ?? [])) first += 1;
      return first === known;
    };
    if (this.members.resting > 0) this.#wake(groups);
    return this.until(() => areSettled() || suffices((group) => this.hasUp(groups[group] ?? [])), ms);
  }

  /** Dials all nodes that a request may use. If it has more parts than nodes are up, others may be needed as well. */
  #wake(groups: readonly (readonly string[])[]): void {
    for (const names of groups) for (const name of names) this.node(name)?.wake();
    const { hopeful, resting } = this.members;
    this.members.wake(Math.max(groups.length, this.#requests.size) - (hopeful - resting));
  }

  /** The node of this name, at once if it takes messages. If it is resting, it is dialled. @throws ClusterError otherwise */
  reach(name: string, what: string): ClusterNode | Promise<ClusterNode> {
    const node = this.node(name);
    if (node?.takesMessages === true) return node;
    if (node?.state !== 'resting') throw this.unreachable(name, what);
    const reached = this.whenReachable([[name]], this.constants.connect);
    return reached === undefined ? this.reach(name, what) : reached.then(() => this.reach(name, what));
  }

  hasUp(names: readonly string[]): boolean {
    for (const name of names) if (this.node(name)?.state === 'up') return true;
    return false;
  }

  /** Whether each part has a node that is up, and no node would have to be woken. */
  areUp(parts: readonly { readonly nodes: readonly string[] }[]): boolean {
    if (this.members.resting > 0) return false;
    for (const { nodes } of parts) if (!this.hasUp(nodes)) return false;
    return true;
  }

  /**
   * Resolves when the condition holds or after `ms`. The condition is checked whenever a node changes. Undefined: it holds.
   */
  until(holds: () => boolean, ms: number): Promise<void> | undefined {
    if (holds()) return undefined;
    return new Promise<void>((resolve) => {
      const done = (): void => {
        timer.cancel();
        this.#waiting.delete(check);
        resolve();
      };
      const check = (): void => {
        if (holds()) done();
      };
      const timer = this.clock.after(ms, done);
      this.#waiting.add(check);
    });
  }

  /** An unknown name may belong to a node that was never reached. */
  #mayBeUp(name: string): boolean {
    const node = this.node(name);
    if (node !== undefined) return node.mayBeUp;
    return this.members.hasUnnamed && this.nodes.some(({ id, mayBeUp }) => id === undefined && mayBeUp);
  }

  /** Checks all awaited conditions again. */
  wake(): void {
    for (const check of this.#waiting) check();
  }

  /**
   * Kills all jobs, and waits for the confirmations up to their grace plus `constants.kill` ms. The guardian takes care
   * of nodes that did not answer. If all did, it exits too.
   */
  async close(): Promise<void> {
    this.#stopTimers();
    const grace = graceAtEnd(this.constants);
    const killed = Promise.all(this.nodes.map((node) => node.session.killAll(grace)));
    const confirmed = killed.then(() => this.nodes.every(isIntact));
    for (const request of [...this.#requests.keys()]) request.fail('closed', 'The cluster handle was closed.');
    const isDone = await within(confirmed, { ms: grace + this.constants.kill, clock: this.clock });
    this.guardian.release();
    for (const node of this.nodes) node.close('the coordinator is closing');
    if (isDone) await this.guardian.gone();
  }

  #stopTimers(): void {
    this.members.stop();
    this.#pauseDetector.stop();
    this.#idleCloser?.stop();
  }

  #over(error: ClusterError, tell: () => void, next: IncarnationOptions['next']): void {
    this.over = error;
    this.#stopTimers();
    const waiting = error.code === 'fenced' ? [...this.#requests.keys()].filter(({ hasBegun }) => !hasBegun) : [];
    const releases = waiting.map((request) => this.#requests.get(request)?.release);
    for (const request of waiting) this.#requests.delete(request);
    // Requests come first, so that they report the end of the whole incarnation instead of a lost node.
    for (const request of [...this.#requests.keys()]) request.fail(error.code, error.message);
    for (const node of this.nodes) node.abandon(error);
    tell();
    for (const request of waiting) move(request, next);
    for (const release of releases) release?.();
  }
}

function refuse(request: OpenRequest, retryAfter: number): void {
  const text = `The coordinator has as many requests under way and waiting as it may; try again in ${retryAfter} ms.`;
  request.fail('overloaded', text, { retryAfter });
}

/** Moves a waiting request to the next incarnation, or fails it if there is none. */
function move(request: OpenRequest, next: IncarnationOptions['next']): void {
  try {
    request.moveTo(next());
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    request.fail(error.code, error.message);
  }
}

/** Whether the node's session can be reached, so that no job was left in a lost one. */
function isIntact({ state, session }: ClusterNode): boolean {
  return state === 'up' || state === 'draining' || state === 'resting' || session.number === 0;
}
