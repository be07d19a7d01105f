// Assembles a worker node, and runs its start, reload, drain and close. `NodeTree` supervises these parts, in order:
//
//   health, metrics   optional HTTP servers
//   executors         the pool
//   lanes             `LaneWatch`, which takes failing lanes down
//   objects           the object store
//   sessions          the agent and the extensions
//   listener          accepts links, and passes them to the agent
//   services          optional: dials the services that cannot dial the node

import { channel } from 'node:diagnostics_channel';
import { messageOf, within } from '@muster/base';
import type { Clock, Constants, Entropy, Identity, Keyring, Link, Listener, Refusal, Transport } from '@muster/rexi';
import {
  ClusterError,
  constants as tableOf,
  newIdentity,
  prepareTransport,
  shownJobs,
  systemClock,
  systemEntropy,
  wsTransport,
} from '@muster/rexi';
import { MetricsSnapshot, Registry, shared } from '@muster/metrics';
import { observeProcess, serveMetrics } from '@muster/metrics/server';
import type { Executors } from '../contract/executor.ts';
import { toErrorStream } from '../pool/error-stream.ts';
import { startPool } from '../pool/pool.ts';
import { capacity } from '../pool/capacity.ts';
import { poolSettings } from '../pool/pool-options.ts';
import type { OpenInlineOptions } from '../inline/open-inline.ts';
import type { Log } from '../log/log.ts';
import { plainLog } from '../log/log.ts';
import { parentOfGroups, parentOfMemoryGroups } from '../reaper/group-parents.ts';
import type { ChildInfo, ChildSpec, Running, SupervisorEnd, SupervisorRules } from '../supervisor/spec.ts';
import type { Supervisor } from '../supervisor/supervisor.ts';
import { errorOf, startSupervisor } from '../supervisor/supervisor.ts';
import type { Agent } from './agent.ts';
import { DialledServices } from './dialled-services.ts';
import type { Extension } from './extension.ts';
import type { Health, Phase } from './health/health.ts';
import { healthOf } from './health/health.ts';
import type { HealthAddress, HealthServer } from './health/health-server.ts';
import { metricsEndpoint, serveHealth } from './health/health-server.ts';
import { InlineFaults } from './inline-faults.ts';
import { NodeKeys } from './keys.ts';
import { LaneWatch } from './lanes/lane-watch.ts';
import { Lanes } from './lanes/lanes.ts';
import { Descriptors } from './health/descriptors.ts';
import type { Jobs } from './jobs/jobs.ts';
import { Limits } from './jobs/limits.ts';
import { warnOfLimits, warnOfOrphans } from './system.ts';
import { Polling } from './jobs/polling.ts';
import { Objects } from './objects.ts';
import { factsOfWarning } from '../pool/executor-spawner.ts';
import { type BaseNodeOptions, type CoreOptions, ofOption } from './options.ts';
import { Refusals } from './record.ts';
import type { Shell } from './requests/requested-node.ts';
import { holdingsFile } from './shards/holdings-file.ts';
import { PoolWatch } from './health/pool-watch.ts';

/** The parts of a node that its extensions get. */
export interface NodeParts {
  readonly jobs: Jobs;
  readonly log: Log;
  readonly metrics: Registry;
  readonly entropy: Entropy;
  readonly keyring: Keyring;
}

/** The dependencies from which a node is assembled. */
export interface Assembly<Extensions> {
  /** The URL of the program that its executors run. */
  readonly program: string;
  /** Makes its extensions, before it listens. */
  readonly extend: (node: NodeParts) => Extensions | Promise<Extensions>;
  /** For inline jobs. */
  readonly loadModule?: OpenInlineOptions['loadModule'];
  /** Called while it waits for its first executor. */
  readonly meanwhile?: () => unknown;
}

/** If a part of a node fails, restarting it would not help. The node ends and reports the reason. */
const rules: SupervisorRules = { strategy: 'one-for-one', intensity: { maxRestarts: 0, withinMs: 1 } };

/** A worker node as a supervision tree. Its parts are started in order, and stopped in reverse order. */
export class NodeTree<Extensions extends readonly Extension[]> {
  readonly identity: Identity;
  readonly constants: Constants;
  health: HealthServer | undefined;
  /** The server with `/metrics`, if any. */
  metricsServer: HealthServer | undefined;
  executors!: Executors;
  objects!: Objects;
  agent!: Agent;
  listener!: Listener;
  extensions!: Extensions;
  readonly log: Log;
  readonly #options: CoreOptions;
  readonly #assembly: Assembly<Extensions>;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #transport: Transport;
  readonly #keys: NodeKeys;
  readonly #lanes: Lanes;
  /** Undefined: the executors are not processes, as in tests. */
  #warnOfLimits: (() => void) | undefined;
  readonly #limits: Limits;
  readonly #watch: LaneWatch;
  readonly #registry: Registry;
  #services: DialledServices | undefined;
  #supervisor!: Supervisor;
  #up = false;
  #isDraining = false;
  #isClosing = false;
  #reloadFailure: string | undefined;

  constructor(options: CoreOptions, assembly: Assembly<Extensions>) {
    const { clock = systemClock, entropy = systemEntropy, transport } = options.seams ?? {};
    this.#options = options;
    this.#assembly = assembly;
    this.#registry = options.rules?.registry ?? new Registry();
    this.#clock = clock;
    this.#entropy = entropy;
    this.log = options.log ?? plainLog(toErrorStream());
    this.#keys = new NodeKeys(options, this.log);
    this.#transport = transport ?? wsTransport({ clock, entropy, tls: options.tls, keyring: this.#keys.keyring });
    this.#lanes = new Lanes(options.lanes);
    this.#limits = new Limits(options.limits, options.lanes);
    this.#watch = new LaneWatch({
      clock,
      entropy,
      tookDown: (lane, why) => {
        this.#report('error', 'lane-down', 'a lane is down', { lane, why });
        this.agent.jobs.termination.endLane(lane, why);
      },
      cameUp: (lane) => this.#report('info', 'lane-up', 'a lane takes jobs again', { lane }),
    });
    this.#registry.observed('muster_node_ready', () => Number(this.#health.ready));
    this.#registry.observed('muster_node_reload_failed', () => Number(this.#reloadFailure !== undefined));
    this.#registry.observed('muster_certificate_expiry_timestamp_seconds', () => this.#keys.ends);
    observeProcess(this.#registry);
    this.constants = tableOf(options.constants);
    this.identity = newIdentity('worker', options.id, entropy);
  }

  /** The parts of a node with these options, in order. */
  static plan(options: BaseNodeOptions): readonly string[] {
    return new NodeTree({ ...options, secret: new Uint8Array(32) }, { program: '', extend: () => [] })
      .#children()
      .map(({ id }) => id);
  }

  which(): readonly ChildInfo[] {
    return this.#supervisor.which();
  }

  metrics(): MetricsSnapshot {
    return new MetricsSnapshot([...this.#registry.collect(), ...shared.collect()]);
  }

  /** Resolves when no part is left. With an error: the node had to stop because of a failure. */
  get ended(): Promise<ClusterError | undefined> {
    return this.#supervisor.ended.then(async (end) => (await this.#leave(), failureOf(end)));
  }

  async drain(ms: number): Promise<void> {
    this.log.write('info', 'the node drains', { ms, running: this.agent.jobs.all.length });
    const until = this.#clock.now() + ms;
    this.#isDraining = true;
    this.agent.jobs.termination.forewarn(ms);
    const first = this.extensions.flatMap((each) => each.willDrain?.(ms) ?? []);
    if (first.length > 0) await Promise.all(first);
    if (!this.#isClosing) await this.agent.drain(first.length > 0 ? Math.max(0, until - this.#clock.now()) : ms);
    if (!this.#isClosing) this.log.write('info', 'the node has drained, and ends');
    await this.close();
  }

  /** @throws ClusterError `unavailable` if the jobs module cannot be loaded; then the old module stays in use */
  async reload(): Promise<void> {
    this.#keys.reload();
    const { exits } = this.agent.jobs;
    const before = this.executors.jobsRelease;
    exits.reloads += 1;
    try {
      await this.executors.reload?.();
    } catch (error) {
      const why = (this.#reloadFailure = messageOf(error));
      this.log.write('error', 'the jobs module was not reloaded; the previous one stays in use', { why });
      throw error;
    } finally {
      exits.reloads -= 1;
    }
    const release = this.executors.jobsRelease;
    this.#reloadFailure = undefined;
    exits.regressions.reloaded(release === before);
    if (release !== before) this.agent.jobs.limiter.forgive();
    await this.#addLanes();
    await this.#prepare().catch((error: unknown) =>
      this.log.write('error', 'a part of the jobs module does not work until the node restarts', {
        why: messageOf(error),
      }),
    );
    this.agent.announceJobs();
    await Promise.all(this.extensions.map(async (each) => each.reloaded?.()));
    this.#warnOfLimits?.();
    this.log.write('info', 'the jobs module was reloaded', { jobs: shownJobs(this.executors.jobs.keys()), release });
  }

  /** @throws ClusterError `bad_options`; then the old certificates stay in use */
  async reloadTls(): Promise<void> {
    await this.listener.reload?.();
    this.#keys.certificatesLoaded(this.#clock);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    const leaving = this.#leave();
    if (leaving !== undefined) await leaving;
    // The node keeps listening while it saves state: a service that finds the port closed continues on another node.
    if (this.agent.jobs.keptStates.some((state) => state.isOwed()))
      await within(this.#closeAgent(), { ms: this.constants.kill, clock: this.#clock });
    await this.#supervisor.close();
  }

  #leave(): Promise<unknown> | undefined {
    const leaving = this.extensions.flatMap((each) => each.willClose?.() ?? []);
    return leaving.length > 0 ? Promise.all(leaving) : undefined;
  }

  async #prepare(): Promise<void> {
    for (const extension of this.extensions) await extension.prepare?.();
  }

  /** @throws ClusterError the reason why a part could not be started */
  async start(): Promise<void> {
    const { clock, entropy } = { clock: this.#clock, entropy: this.#entropy };
    try {
      this.#supervisor = await startSupervisor({ ...rules, children: this.#children(), seams: { clock, entropy } });
    } catch (error) {
      throw error instanceof ClusterError && error.cause instanceof Error ? error.cause : error;
    }
    this.#up = true;
    const { address } = this.listener;
    for (const extension of this.extensions) extension.listening?.(address);
    const [cgroups, memoryCgroups] = [parentOfGroups() !== undefined, parentOfMemoryGroups() !== undefined];
    const jobs = shownJobs(this.executors.jobs.keys()).length;
    this.log.write('info', 'the node takes casts', { address, jobs, cgroups, memoryCgroups });
  }

  #report(level: 'info' | 'error', event: string, sentence: string, facts: Record<string, unknown>): void {
    this.#options.note?.(event, facts);
    this.log.write(level, sentence, facts);
  }

  #children(): ChildSpec[] {
    const { health, dial = [] } = this.#options;
    const { own, besideHealth } = metricsEndpoint(this.#options);
    const parts: ChildSpec[] = [
      { id: 'executors', start: () => this.#startExecutors(), startMs: 'infinity', shutdown: 'infinity' },
      { id: 'lanes', kind: 'supervisor', start: () => this.#startLanes() },
      { id: 'objects', start: () => this.#startObjects() },
      { id: 'sessions', start: () => this.#startSessions(), shutdown: 5_000 + this.#saveMs },
      { id: 'listener', start: () => this.#listen() },
    ];
    if (dial.length > 0) parts.push({ id: 'services', start: () => this.#dial(dial) });
    // Started first, so that they report the start and end of all others.
    if (own !== undefined) parts.unshift({ id: 'metrics', start: () => this.#serveMetrics(own) });
    if (health !== undefined) parts.unshift({ id: 'health', start: () => this.#serveHealth(health, besideHealth) });
    return parts;
  }

  async #serveHealth(at: HealthAddress, everywhere: boolean): Promise<{ stop(): unknown }> {
    const server = await serveHealth(at, { look: () => this.#health, metrics: () => this.metrics(), everywhere });
    this.health = server;
    if (everywhere || server.isLocal) this.metricsServer ??= server;
    return { stop: () => server.close() };
  }

  async #serveMetrics(at: HealthAddress): Promise<{ stop(): unknown }> {
    const server = await serveMetrics(at, () => this.metrics());
    this.metricsServer = server;
    return { stop: () => server.close() };
  }

  get #saveMs(): number {
    return this.#options.savesAtClose === true ? this.constants.drain : 0;
  }

  get #health(): Health {
    const trouble = (): string | undefined =>
      this.executors.trouble === undefined ? this.#keys.trouble : 'No executor can be started.';
    return healthOf({
      phase: this.#phase,
      trouble: this.#up ? trouble() : undefined,
      allLanesDown: this.#watch.isAllDown,
      warnings: this.#up ? this.extensions.flatMap(({ warnings = [] }) => warnings) : [],
    });
  }

  get #phase(): Phase {
    if (!this.#up) return 'starting';
    return this.#isDraining || this.agent.jobs.admission.draining ? 'draining' : 'serving';
  }

  async #startExecutors(): Promise<Running> {
    const { seams = {}, rules = {}, jobs, id, dataDir, temporary } = this.#options;
    const warn = this.#options.pool?.warn ?? ((line: string) => this.log.write('warn', line, factsOfWarning(line)));
    const { lease } = this.constants;
    const pool = {
      ...this.#options.pool,
      spawnLimits: this.#limits.defaultSpawnLimits,
      secrets: this.#keys.secrets,
      warn,
      program: this.#assembly.program,
      jobs,
      node: id,
      dataDir,
      filesDir: temporary?.filesDir,
      filesRefusal: temporary?.filesRefusal,
      lease,
      clock: this.#clock,
      metrics: this.#registry,
      meanwhile: () => this.#loadRest(),
    };
    const executors =
      seams.executors ??
      rules.executors ??
      (await this.#withInline(await startPool(pool), { ...pool, dataDir: pool.filesDir ?? dataDir }));
    this.executors = executors;
    if (seams.executors === undefined) {
      // `Cluster.local` shows no log, but passes on the lines with this code.
      const lacks = this.#options.pool?.warn ?? ((line) => this.log.write('warn', line, { code: 'MUSTER_SYSTEM' }));
      warnOfOrphans(lacks);
      this.#warnOfLimits = () => warnOfLimits(this.#limits.names(executors.jobs.values()), lacks);
    }
    this.#warnOfLimits?.();
    if (rules.endsWithPool === false) return { stop: () => executors.close() };
    const watch = new PoolWatch(this.#clock, executors);
    return { ended: watch.lost, stop: () => (watch.end(), executors.close()) };
  }

  /**
   * Loads the code of the later parts while the first executor starts. If that fails, the first use of that code
   * reports the error.
   */
  #loadRest(): void {
    import('./agent.ts').then(this.#assembly.meanwhile).catch(() => undefined);
    prepareTransport('listen');
  }

  /** If the node allows it, the agent runs inline jobs itself. */
  async #withInline(executors: Executors, pool: Omit<OpenInlineOptions, 'held' | 'ignored'>): Promise<Executors> {
    if (this.#options.inline !== true) return executors;
    const faults = new InlineFaults({
      log: this.log,
      failures: { add: (...end) => this.agent.jobs.exits.add(...end) },
    });
    const heldSeconds = this.#registry.counter('muster_agent_held_seconds_total').of();
    // No other agent needs the code that runs jobs.
    const { openInline } = await import('../inline/open-inline.ts');
    return openInline(executors, {
      ...pool,
      loadModule: this.#assembly.loadModule,
      held: (hold) => {
        heldSeconds.add(hold.ms / 1_000);
        faults.held(hold);
      },
      ignored: (task) => faults.ignored(task),
    });
  }

  async #startLanes(): Promise<Running> {
    const running = await this.#watch.start();
    this.#lanes.watch = this.#watch;
    await this.#addLanes();
    return running;
  }

  #addLanes(): Promise<void> {
    const named = new Set([...this.executors.jobs.values()].map(({ lane }) => lane));
    const given = Object.keys(this.#options.lanes ?? {});
    for (const lane of given)
      if (!named.has(lane)) this.log.write('warn', 'no job is in a lane with options', { lane });
    return this.#watch.add([...given, ...named]);
  }

  #startObjects(): { stop(): unknown } {
    const { objectBudget: budget } = this.#options;
    const address = (): string => publicAddress(this.listener.address, this.#options.advertise);
    const objects = new Objects({
      identity: this.identity,
      hasCopies: this.#options.rules?.hasCopies === true,
      // Known when the node listens. That comes last, and nobody reads it before.
      get address() {
        return address();
      },
      clock: this.#clock,
      entropy: this.#entropy,
      constants: this.constants,
      transport: this.#transport,
      secret: this.#keys.keyring.first,
      ...(budget !== undefined && { budget }),
    });
    channel('muster:objects').publish(objects); // A chaos lab lists them.
    this.objects = objects;
    return { stop: () => objects.close() };
  }

  async #startSessions(): Promise<{ stop(): unknown }> {
    const { note, labels } = this.#options;
    const code = await import('./agent.ts');
    const { dataDir, temporary } = this.#options;
    const holdings = await holdingsFile(temporary?.filesDir ?? dataDir, temporary?.filesRefusal);
    const descriptors = new Descriptors(this.#clock);
    const { executors, objects, constants } = this;
    const agent = new code.Agent({
      id: this.identity.id,
      incarnation: this.identity.incarnation,
      clock: this.#clock,
      constants,
      executors,
      lanes: this.#lanes,
      limits: this.#limits,
      room: () => descriptors.full,
      polling: mayPoll(this.#options) ? new Polling(this.#clock) : undefined,
      showJobData: this.#options.showJobData,
      holdings,
      objects,
      ...(labels && { labels }),
      shell: this.#shell(),
      metrics: this.#registry,
      ...(note && { note }),
      // The service of local nodes would only drop those lines.
      notesJobs: this.#options.pool?.localNodes === undefined,
      log: this.log,
      quiet: () => this.#services?.hurry(),
    });
    this.agent = agent;
    const { jobs } = agent;
    const stop = async (): Promise<void> => {
      await this.#closeAgent();
      await Promise.all(jobs.extensions.map(async (each) => each.closed?.()));
    };
    try {
      this.extensions = await this.#assembly.extend({
        jobs,
        log: this.log,
        metrics: this.#registry,
        keyring: this.#keys.keyring,
        entropy: this.#entropy,
      });
      jobs.extensions.push(...this.extensions);
      await this.#prepare();
    } catch (error) {
      await stop();
      throw error;
    }
    return { stop };
  }

  #closeAgent(): Promise<void> {
    return this.agent.close('the node closes', this.#saveMs);
  }

  async #listen(): Promise<{ stop(): unknown }> {
    const { listen, advertise } = this.#options;
    const refusals = new Refusals(this.#clock, this.log);
    const options = {
      identity: this.identity,
      secret: this.#keys.keyring.first,
      ...(advertise && { advertise }),
      accept: (link: Link) => this.agent.accept(link),
      refused: (refusal: Refusal) => refusals.add(refusal),
      renewed: (error?: ClusterError) => this.#renewed(error),
    };
    const listener = await this.#transport.listen(listen, options).catch((error: unknown) => {
      throw ofOption('listen', error);
    });
    this.listener = listener;
    const unfollow = this.#keys.follow(listener, this.#clock);
    return { stop: () => (unfollow(), listener.close()) };
  }

  /** Services that cannot dial this node. */
  #dial(services: readonly string[]): { stop(): unknown } {
    const dialled = (this.#services = new DialledServices(this.listener, services, this.log));
    return { stop: () => dialled.close() };
  }

  #renewed(error: ClusterError | undefined): void {
    this.#keys.certificatesLoaded(this.#clock);
    if (error === undefined) return this.log.write('info', 'the node uses the renewed certificates');
    this.log.write('warn', 'the new certificates cannot be used: the old ones stay', { why: error.message });
  }

  /** Reloads the jobs module and the certificates for an operator. @throws ClusterError if either cannot be loaded */
  async #reloadAll(): Promise<void> {
    const failure = await this.reloadTls().catch((error: ClusterError) => error);
    await this.reload();
    if (failure instanceof ClusterError) throw failure;
  }

  #shell(): Shell {
    const { log } = this;
    return {
      log,
      tree: () => this.which(),
      drain: (ms) => {
        if (this.#options.rules?.allowsDrain === false)
          throw new ClusterError(
            'bad_options',
            'This node runs inside its service, and ends with it. Stop the service.',
          );
        void this.drain(ms);
      },
      reload: () => this.#reloadAll(),
      secrets: () => ({ failure: this.#keys.keyring.check(), fingerprints: this.#keys.keyring.fingerprints }),
      reloadFailure: () => this.#reloadFailure,
      config: () => ({
        ...configOf(this.#options, this.listener.address),
        objectBudget: this.objects.table.stats().budget,
        lanes: this.#lanes.settings([...this.executors.jobs.values()].map(({ lane }) => lane)),
        logLevel: log.level,
        constants: this.constants,
      }),
    };
  }
}

/** The failure that stopped the node. Undefined: it was asked to end. */
function failureOf(end: SupervisorEnd): ClusterError | undefined {
  if (end.why === 'closed') return undefined;
  const cause = 'exit' in end && 'error' in end.exit ? end.exit.error : undefined;
  return cause instanceof ClusterError ? cause : errorOf(end);
}

/**
 * On a single processor, polling would only delay the process that the agent waits for. A virtual clock would stand
 * still.
 */
function mayPoll({ polling = true, seams }: BaseNodeOptions): boolean {
  return polling && capacity.shared > 1 && seams?.clock === undefined;
}

/** The options of the node without secrets. */
function configOf(options: BaseNodeOptions, listen: string): object {
  const { id, jobs, dataDir, advertise = [], plaintext = false, labels = {} } = options;
  const { pool = {}, limits = {}, inline = false, polling = true, showJobData = false } = options;
  const { limits: ofPool, spares, loadTimeout } = poolSettings(pool);
  const ofJobs = { ...ofPool, spares, inline, polling, showJobData, loadTimeout, limits };
  return { id, listen, advertise, plaintext, labels, jobs, dataDir, ...ofJobs };
}

function publicAddress(bound: string, advertise: readonly string[] | undefined): string {
  const [first] = advertise ?? [];
  return first === undefined ? bound : `${bound.slice(0, bound.indexOf('://'))}://${first}`;
}
