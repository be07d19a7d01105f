// `NodeRunner`, the process on each node that takes jobs from queues and runs them there.
//
// It connects to the node's peers as a coordinator (`meet`), and keeps one `Runner` for each queue (`serve`). It takes
// no job until it has heard from all peers, since it could otherwise create a second queue of the same name. It also
// reports the death of its predecessors, moves the jobs of renamed queues, and winds down in a drain (`finish`) or when
// its agent dies (`outlive`). `serve.ts` maps the agent's commands to these methods.
import { systemClock as clock, systemEntropy, untraced, wallClock, within } from '@muster/base';
import type { ConnectOptions, DirectCastEnd, DiscoveryInfo, NodeInfo, ShardMap } from '@muster/coordinator';
import type { PlainActor } from '@muster/actor';
import { DirectCasts } from '@muster/coordinator';
import { RosterAdmin } from '@muster/actor';
import { overviewOf } from '../client/overview.ts';
import { queuesAt } from '../client/queues.ts';
import { cancelWorkflows, hasWorkflows } from '../client/workflows.ts';
import type { Outcome, WorkAnswer, WorkMessage } from '../protocol.ts';
import type { RunnerPort } from '../runner/runner.ts';
import { actorKey, callerUrgency, maxValueBytes } from '../protocol.ts';
import { logLineOf, outcomeOfError, outcomeOfValue, refusedMs } from '../runner/outcomes.ts';
import { inquireAbout } from '../runner/parents.ts';
import { Renames } from '../runner/renames.ts';
import { Runner } from '../runner/runner.ts';
import type { FromRunner, QueueRequest, QueueTrouble, RunnerSetup, ToRunner } from '@muster/rexi';
import { Keyring, queuedPart, surelyDeadAfter, workHandler } from '@muster/rexi';
import { DuplicateQueues } from './duplicate-queues.ts';
import { doubtOf, isUnheard, nodesOf } from './peers.ts';
import { Predecessors } from './predecessors.ts';

const pollMs = 100;
/** How often a runner that finishes looks whether its jobs have ended, in ms. */
const finishPollMs = 10;

/** The part of a cluster handle that a runner uses. */
interface RunnerCluster {
  readonly discovery: DiscoveryInfo | undefined;
  nodes(): NodeInfo[];
  on(event: 'node' | 'trouble' | 'fenced', listener: () => void): RunnerCluster;
  actor(kind: string, key: string): PlainActor;
  queue(name: string, options: { readonly timeout: number }): Parameters<typeof overviewOf>[0];
  close(): Promise<void>;
}

/** Where a runner runs. */
export interface RunnerHost {
  readonly connect: (options: ConnectOptions) => Promise<RunnerCluster>;
  readonly say: (message: FromRunner) => void;
  /** It has ended, or must end because of this error. */
  exit(error?: unknown): void;
  /** Undefined: it has a process of its own. */
  readonly inside?: Inside;
}

/** The extra options of a runner that runs in the same process as its node. */
export interface Inside {
  readonly seams: NonNullable<ConnectOptions['seams']>;
  /** While that process is blocked, its jobs may go on for this many ms beyond a lease. */
  readonly extraMs: number;
  /** The name under which queues know this copy of a service, since the nodes of all copies have the same name. */
  readonly copy: string | undefined;
  /** The service's shard map, which queued jobs use too. The runner sets `changed`. */
  readonly map: { shards: ConnectOptions['shards']; changed?: (map: ShardMap) => void };
}

/**
 * Takes jobs from all queues and runs them on one node, as a coordinator that starts jobs only there. Without a
 * service, it also wakes the node's actors.
 */
export class NodeRunner {
  readonly keyring: Keyring;
  /** Why a peer and this node do not accept each other. */
  refusal: string | undefined;
  readonly #setup: RunnerSetup;
  readonly #say: (message: FromRunner) => void;
  readonly #connect: RunnerHost['connect'];
  readonly #inside: Inside | undefined;
  readonly #name: string;
  readonly #predecessors: Predecessors;
  readonly #runners: Map<string, Runner> = new Map();
  readonly #duplicates: DuplicateQueues = new DuplicateQueues(clock);
  readonly #renames: Renames;
  /** By queue: why it cannot read its inbox. */
  readonly #inboxes: Map<string, { readonly since: number; readonly why: string }> = new Map();
  #connecting: Promise<RunnerCluster> | undefined;
  #link: { readonly cluster: RunnerCluster; readonly directCasts: DirectCasts } | undefined;
  #queues: readonly string[] = [];
  #jobs: readonly string[] = [];
  #dead: readonly string[] | undefined;
  /** Why the runner has not begun. */
  #whyNotStarted: string | undefined = 'The peers are not known yet.';
  #isUp = false;
  #isClosed = false;
  /** Since when it cannot start jobs, if it cannot. */
  #downSince: number = clock.now();
  #isOrphan = false;
  #isWindingDown = false;
  /**
   * True after a fence, until each peer has answered or failed. With only some peers, the coordinator would wrongly
   * move a queue.
   */
  #isRedialling = false;
  readonly #served: Set<string> = new Set();
  /** The longest time in which a node kills the jobs of a session that nobody renews. */
  #killBoundMs = 0;
  /** Called when the runner has left all queues. */
  #finished: (() => void) | undefined;

  constructor(setup: RunnerSetup, { connect, say, inside }: RunnerHost) {
    this.#connect = connect;
    this.#inside = inside;
    this.#say = say;
    this.#setup = setup;
    this.keyring = new Keyring<Uint8Array>([Buffer.from(setup.secret, 'base64')]);
    this.#name = `${setup.node}/${Buffer.from(systemEntropy.bytes(8)).toString('hex')}`;
    this.#renames = new Renames(this.#name);
    this.#predecessors = new Predecessors(setup.dataDir, setup.node);
    this.#raiseKillBound(surelyDeadAfter(setup.constants));
    const { all } = this.#predecessors;
    // They have ended, or lost their agent, before this process began.
    // Inside a service, their jobs had no other node, and have ended with that service.
    const ms = inside === undefined ? Math.max(...all.map(({ dying }) => dying)) : this.#confirmMs;
    if (all.length > 0) clock.after(ms, () => this.#buryPredecessors());
    // oxlint-disable-next-line no-restricted-globals -- the service's process is this one
    if (inside !== undefined) process.on('exit', this.#noteExit);
  }

  /** 1 is also the code of an uncaught error, which a job may have caused. */
  readonly #noteExit = (code: number): void =>
    this.#predecessors.note({ runner: this.#name, node: this.#setup.node, dying: this.dying, hasExited: code !== 1 });

  /**
   * The most ms for which jobs can outlive their lease. The worst case, step by step: this process waits for a kill to
   * be confirmed, and is stopped just before it gives up. Its guardian renews the sessions for `vouch`, and is cut off.
   * Just before a node's lease ends, its agent is stopped, and the reaper needs another lease and a kill.
   */
  get dying(): number {
    const lease = Math.max(0, this.#killBoundMs - this.#setup.constants.kill) / 1.1;
    return Math.ceil(this.#confirmMs + this.#vouch + lease + this.#killBoundMs + (this.#inside?.extraMs ?? 0));
  }

  get #confirmMs(): number {
    const { killGrace, kill } = this.#setup.constants;
    return killGrace + 2 * kill;
  }

  get #vouch(): number {
    const { vouch, lease } = this.#setup.constants;
    return Math.min(vouch, lease);
  }

  get troubles(): QueueTrouble[] {
    const now = clock.now();
    const why =
      this.#link?.cluster.discovery?.trouble?.message ??
      this.#whyNotStarted ??
      'This node has left its peers, or does not answer.';
    const own = this.#isUp || this.#finished !== undefined ? undefined : { since: this.#downSince, why };
    return this.#queues.flatMap((queue) => {
      const duplicate = this.#duplicates.troubleOf(queue);
      if (duplicate !== undefined) return duplicate;
      const away = own ?? this.#runners.get(queue)?.trouble;
      const trouble = away ?? this.#inboxes.get(queue);
      return trouble === undefined ? [] : { queue, ms: now - trouble.since, why: trouble.why, isInbox: !away };
    });
  }

  get names(): Pick<Extract<FromRunner, { is: 'alive' }>, 'known' | 'renamed'> {
    const nodes = this.#isUp ? this.#link?.cluster.nodes() : undefined;
    return { known: nodes && queuesAt(nodes), renamed: [...this.#renames.isEmpty] };
  }

  /** The cluster, once all peers are known. Before that, a message could create a second queue. */
  get #cluster(): RunnerCluster | undefined {
    return this.#isUp && !this.#isRedialling ? this.#link?.cluster : undefined;
  }

  async glance(request: QueueRequest): Promise<unknown> {
    if (this.#cluster === undefined) throw new Error(this.#whyNotStarted ?? 'The peers have not answered yet.');
    return overviewOf(this.#cluster.queue(request.queue, { timeout: 3_000 }), request);
  }

  /** Connects to the peers. @throws ClusterError */
  async meet(peers: string | readonly string[]): Promise<void> {
    const { node, constants, tls } = this.#setup;
    const { id = `queues-${node}`.slice(0, 64), ...certificates } = tls ?? {};
    this.#connecting = this.#connect({
      id,
      nodes: nodesOf(peers, this.#setup),
      secret: this.keyring.first,
      ...(tls && { tls: certificates as Omit<typeof tls, 'id'> }),
      constants: { ...constants, vouch: this.#vouch },
      httpErrors: false,
      minNodes: 0,
      rest: false,
      reminders: this.#setup.wakes === true,
      seams: {
        ...this.#inside?.seams,
        // A node that ends with its service comes back with its logs, so that advice would lose a queue for nothing.
        nodeOwner: { ...this.#inside?.seams.nodeOwner, advisesGiveUp: this.#setup.wakes !== false },
        keyring: this.keyring,
        standsBy: (name) => name === node && this.#cluster !== undefined && this.#finished === undefined,
      },
    });
    const cluster = await this.#connecting;
    if (this.#isClosed) return;
    new RosterAdmin(cluster).allowNewQueues();
    const directCasts = new DirectCasts(cluster);
    this.#link = { cluster, directCasts };
    if (this.#inside?.map.shards) directCasts.useShards(this.#inside.map.shards);
    if (this.#inside) this.#inside.map.changed = (map) => directCasts.useShards(map);
    // Deferred, so that it does not run within an event of the coordinator. After a fence, reading the nodes begins its
    // next incarnation.
    const refresh = (): void => clock.soon(() => this.#refresh());
    cluster.on('node', refresh).on('trouble', refresh).on('fenced', refresh);
    cluster.on('fenced', () => (this.#isRedialling = true));
    this.#refresh();
  }

  serve(queues: readonly string[], jobs: readonly string[], messages: readonly string[] = []): void {
    this.#renames.learn(messages);
    [this.#queues, this.#jobs] = [queues, jobs];
    this.#apply();
  }

  hold({ queue, fence, isReady }: Extract<ToRunner, { do: 'hold' }>): void {
    this.#runners.get(queue)?.hold(fence, isReady);
  }

  /** Its service shuts down: only jobs that somebody waits for still start. */
  windDown(): void {
    this.#isWindingDown = true;
    for (const runner of this.#runners.values()) runner.limit(callerUrgency);
  }

  /** Takes only jobs that queued jobs wait for, and kills what still runs after `ms`. Resolves when the queues know of their ends. */
  finish(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const before = this.#finished;
      this.#finished = () => (before?.(), resolve());
      const runners = [...this.#runners.values()];
      const ends = runners.map((runner) => runner.watchRunning());
      const until = clock.now() + ms;
      // A running job may wait for children in any queue, so no runner leaves before all those jobs have ended.
      const leave = (): void => {
        const left = Math.max(0, until - clock.now());
        if (left > 0 && !this.#isClosed && !ends.every((hasEnded) => hasEnded())) {
          for (const runner of runners) runner.limit(1);
          clock.after(Math.min(left, finishPollMs), leave);
          return;
        }
        for (const runner of runners) runner.leave(left, this.#isOrphan);
        this.#checkFinished();
      };
      leave();
    });
  }

  /** The agent is gone. Resolves when the queues know that its jobs are dead, or cannot be told. */
  async outlive(): Promise<void> {
    this.#isOrphan = true;
    const finished = this.finish(0).then(() => true);
    const until = clock.now() + this.dying;
    const isHopeless = ({ hasLeft, isIdle, trouble }: Runner): boolean =>
      hasLeft || (isIdle && clock.now() - (trouble?.since ?? Infinity) > this.#confirmMs);
    while (clock.now() < until && ![...this.#runners.values()].every(isHopeless))
      if (await within(finished, { ms: pollMs, clock })) return;
  }

  /** Checks whether a queue exists twice, and whether a renamed one has jobs. */
  watch(): void {
    if (this.#link === undefined || !this.#isUp) return;
    const rosterAdmin = new RosterAdmin(this.#link.cluster);
    for (const kind of this.#queues)
      void this.#duplicates.check(kind, () => rosterAdmin.rivalsFor({ kind, key: actorKey }));
    const cluster = this.#cluster;
    if (cluster === undefined || this.#finished !== undefined) return;
    this.#renames.carry((queue, handler, message) =>
      untraced(() => cluster.actor(queue, actorKey).call(handler, message, { timeout: 10_000 })),
    );
  }

  /** Drops the runners of queues that the module no longer has, if they are idle and cannot reach their queue. */
  tidy(): void {
    for (const [queue, runner] of this.#runners) {
      const isHopeless = runner.isIdle && clock.now() - (runner.trouble?.since ?? Infinity) > this.dying;
      if (this.#queues.includes(queue) || !isHopeless) continue;
      runner.stop();
      this.#runners.delete(queue);
    }
    this.#checkFinished();
  }

  async close(): Promise<void> {
    // oxlint-disable-next-line no-restricted-globals -- see the constructor
    process.off('exit', this.#noteExit);
    for (const runner of this.#runners.values()) runner.stop();
    this.#isClosed = true;
    this.#link = undefined;
    await (await this.#connecting)?.close();
  }

  #refresh(): void {
    if (this.#link === undefined) return;
    const { cluster, directCasts } = this.#link;
    const nodes = cluster.nodes();
    this.refusal = nodes.find(({ trouble }) => trouble?.code === 'unauthorized')?.trouble?.message;
    const wasUp = this.#isUp;
    this.#raiseKillBound(directCasts.bound);
    this.#isRedialling &&= nodes.some(isUnheard);
    if (this.#whyNotStarted !== undefined) this.#whyNotStarted = doubtOf(this.#setup.node, nodes);
    this.#isUp =
      this.#whyNotStarted === undefined && nodes.some(({ id, state }) => id === this.#setup.node && state === 'up');
    if (this.#isUp === wasUp) return;
    this.#downSince = clock.now();
    // Get the shard map before asking for jobs. Without it, jobs would ask every node, and count each replica.
    if (this.#isUp) directCasts.followShards();
    this.#apply();
  }

  #raiseKillBound(bound: number): void {
    if (bound <= this.#killBoundMs) return;
    this.#killBoundMs = bound;
    this.#predecessors.note({ runner: this.#name, node: this.#setup.node, dying: this.dying });
  }

  #apply(): void {
    if (this.#link === undefined || this.#whyNotStarted !== undefined || this.#finished !== undefined) return;
    for (const [queue, runner] of this.#runners) if (!this.#queues.includes(queue)) runner.leave(Infinity);
    for (const queue of this.#queues) {
      const runner = this.#runners.get(queue) ?? this.#add(queue, this.#link.cluster, this.#link.directCasts);
      runner.serve(this.#isUp && !this.#renames.has(queue) ? this.#jobs : []);
    }
  }

  #add(queue: string, cluster: RunnerCluster, directCasts: DirectCasts): Runner {
    const { node } = this.#setup;
    const actor = cluster.actor(queue, actorKey);
    const ask = (kind: string, question: unknown): Promise<unknown> =>
      untraced(() => cluster.actor(kind, actorKey).call('ask', question, { timeout: 10_000 }));
    let isInquiring = false;
    const note = ({ ended }: WorkMessage, answer: WorkAnswer): WorkAnswer => {
      // No caller of `cancel` knows the children that were cancelled with its job.
      for (const { id, outcome } of ended)
        if (outcome.is === 'interrupted' && hasWorkflows(cluster.nodes()))
          void cancelWorkflows(cluster, queue, [{ id }]);
      const { inboxError: why, parents } = answer;
      if (parents !== undefined && !isInquiring) {
        isInquiring = true;
        void inquireAbout(parents, queue, ask).then(() => (isInquiring = false));
      }
      if (why === undefined) this.#inboxes.delete(queue);
      else this.#inboxes.set(queue, { since: this.#inboxes.get(queue)?.since ?? clock.now(), why });
      return answer;
    };
    const port: RunnerPort = {
      clock,
      dying: () => this.dying,
      call: async (handler, message, timeout) => {
        if (this.#isRedialling) throw new Error('The peers have not answered yet.');
        const answer = await untraced(() => actor.call(handler, message, { timeout }));
        return (handler === workHandler ? note(message as WorkMessage, answer as WorkAnswer) : answer) as never;
      },
      run: (start, args, events) =>
        directCasts.run(
          {
            node,
            job: start.job,
            args,
            part: queuedPart(queue, start),
            timeout: start.timeout,
            maxBytes: maxValueBytes,
            carrier: start.carrier,
          },
          {
            progress: (value) => events.progress(value),
            log: (line) => events.log(logLineOf(line, wallClock())),
            ended: (end) => events.ended(this.#outcomeOf(end)),
          },
        ),
      permit: (fence) => this.#say({ is: 'permitted', queue, fence }),
      left: () => this.#checkFinished(),
    };
    // A queue that comes back gets another name, since serials begin anew.
    const name = this.#served.has(queue) ? `${this.#name}/${clock.now()}` : this.#name;
    const shown = this.#inside?.copy ?? node;
    const runner = new Runner({ runner: name, node: shown, confirmMs: this.#confirmMs }, port);
    if (this.#dead !== undefined) runner.bury(this.#dead, this.#predecessors.exited);
    if (this.#isWindingDown) runner.limit(callerUrgency);
    this.#served.add(queue);
    this.#runners.set(queue, runner);
    return runner;
  }

  #buryPredecessors(): void {
    const dead = (this.#dead = this.#predecessors.all.map(({ runner }) => runner));
    for (const runner of this.#runners.values()) runner.bury(dead, this.#predecessors.exited);
  }

  #checkFinished(): void {
    if ([...this.#runners.values()].every(({ hasLeft }) => hasLeft)) this.#finished?.();
  }

  #outcomeOf(end: DirectCastEnd): Outcome {
    if (end.is === 'value') return outcomeOfValue(end.value);
    if (end.is !== 'killed') return end.is === 'unsent' ? { is: 'refused', ms: refusedMs } : outcomeOfError(end.error);
    // A job that takes its node down must not be tried for ever.
    if (!this.#isOrphan) return { is: 'interrupted' };
    return {
      is: 'crashed',
      error: { name: 'ClusterError', code: 'down', message: `The node ${this.#setup.node} has died.` },
    };
  }
}
