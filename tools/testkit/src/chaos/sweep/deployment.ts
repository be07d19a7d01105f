// Starts, watches and stops the user's service and its nodes for a chaos sweep (see `sweep.ts`).
//
// The first start reveals what kind of service it is. If it calls `Cluster.local` or `Cluster.start`, it writes its
// options to a file, and `open` starts over with matching nodes. `#learnHabits` then finds out whether it connects,
// listens, or is a script that ends by itself. Variables redirect its state to scratch folders and schemas. The user's
// load, check and reset run as `Task`s.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { chaosLab, type ChaosLab } from '../lab/chaos-lab.ts';
import { temporaryFiles } from '../lab/leftovers.ts';
import type { Line, NodeProcess } from '../lab/node-process.ts';
import type { ServiceProcess } from '../lab/service-process.ts';
import { now } from '../process/child.ts';
import { listenersOf } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import { Balancer } from './balancer.ts';
import { InsideNodes } from './inside-nodes.ts';
import type { ScriptOptions } from './options.ts';
import { Probe } from './probe.ts';
import { ScratchDatabase } from './scratch-database.ts';
import { endOf, Task, withVariables, type Action } from './task.ts';
import { Traffic } from './traffic.ts';

/** Short timeouts, since many trials wait for them, but long enough for a busy machine. */
const settings = ['lease=2500', 'heartbeat=500', 'closedGrace=300'].flatMap((each) => ['--set', each]);

/** How long to wait for a connected service to open its port, or for a listening service to connect, in ms. */
const secondSign = 5_000;

/** The nodes that the service would have started, as `under-chaos.ts` of the package `muster` describes them. */
type LocalNodes = Required<Pick<ScriptOptions, 'jobs' | 'nodes' | 'args' | 'env'>> & {
  readonly isEmbedded?: boolean;
  readonly warnings?: readonly string[];
  /** The kinds of the servers in which it keeps state. */
  readonly servers?: readonly string[];
};

/** The behaviour of a service before its first request. Some have no port, and some connect only when they need to. */
interface ServiceTraits {
  readonly connects: boolean;
  readonly listens: boolean;
}

/** A user's service and its nodes in a lab. */
export class Deployment {
  lab!: ChaosLab;
  traffic!: Traffic;
  /** The copy that the next fault hits. */
  service!: ServiceProcess;
  /** The latest process of each copy of the service. */
  readonly copies: ServiceProcess[] = [];
  balancer: Balancer | undefined;
  database: ScratchDatabase | undefined;
  /** Whether the service has had no load since its start. */
  isFresh = false;
  /** Whether the service ends by itself, and so is its own load. */
  isScript = false;
  /** By id: the queued jobs that were failed, delayed or scheduled at the last poll, with what they have thrown. */
  readonly unfinished: Map<string, { readonly job: string; readonly thrown: string | undefined }> = new Map();
  readonly probe: Probe;
  readonly timeout: number;
  readonly #options: ScriptOptions;
  readonly #dir = mkdtempSync(join(tmpdir(), 'muster-sweep-'));
  readonly #list = join(this.#dir, 'nodes');
  /** The service has a temporary folder of its own, since nothing can clean up there after SIGKILL. */
  readonly #temporary = join(this.#dir, 'temporary');
  /** Replaces all folders in which the service keeps state. */
  readonly #data = join(this.#dir, 'data');
  readonly #began = String(Date.now());
  readonly #compileCache = { NODE_COMPILE_CACHE: join(this.#dir, 'compiled') };
  /** While this file exists, the nodes blame no job for a killed executor. */
  readonly killMark: string = join(this.#dir, 'kill');
  readonly #tasks: Task[] = [];
  /** The copies whose end would be a failure. */
  readonly #mustLive: Set<ServiceProcess> = new Set();
  #listed: readonly string[] = [];
  #local: LocalNodes | undefined;
  #inside: InsideNodes | undefined;
  /**
   * Whether several processes of the service use its database. A folder cannot replace it then, so they share a lab
   * node.
   */
  #sharesState = false;
  #isOpen = false;
  #habits: ServiceTraits | undefined;

  constructor(options: ScriptOptions) {
    this.#options = options;
    this.timeout = options.timeout ?? 30_000;
    mkdirSync(this.#temporary);
    this.probe = new Probe(join(this.#dir, 'probe.cjs'));
    options.signal?.addEventListener('abort', this.#tellOfCleanUp);
  }

  get isLocal(): boolean {
    return this.#local !== undefined;
  }

  /** Whether the service uses `Cluster.start`. */
  get isEmbedded(): boolean {
    return this.#local?.isEmbedded === true;
  }

  /** Whether it uses `Cluster.start` and runs its real node, instead of a node of the lab. */
  get isInside(): boolean {
    return this.isEmbedded && !this.#options.args?.length && !this.#sharesState;
  }

  /** Whether a real node keeps its state in the PostgreSQL of the sweep. */
  get hasDatabase(): boolean {
    return this.isInside && this.#namesDatabase && this.database !== undefined;
  }

  /** Warnings about options of the service that its nodes do not get. */
  get warnings(): readonly string[] {
    const all = this.#local?.warnings ?? [];
    return this.isInside ? all.filter((text) => text.includes('option work,')) : all;
  }

  /** The nodes that the service uses. */
  get listed(): readonly string[] {
    const own = this.copies.flatMap((copy) => this.#inside?.of(copy) ?? []);
    return [...this.#listed, ...own.flatMap((node) => (node.lines('ready').length > 0 ? node.id : []))];
  }

  /**
   * The addresses and secret for commands. They bypass the proxies and their faults. A node inside a service has its
   * own secret.
   */
  get endpoints(): { readonly nodes: string[]; readonly secretFile: string } {
    if (!this.#isOpen) return { nodes: [], secretFile: '' };
    const { lab, listed, traffic } = this;
    const ids = this.isInside ? [listed.find((id) => id === traffic.queueNode) ?? listed[0] ?? []].flat() : listed;
    const [ready] = ids.flatMap((id) => lab.node(id).lines('ready'));
    const secretFile = String(ready?.['secretFile'] ?? lab.secretFile);
    return { nodes: ids.map((id) => lab.node(id).address), secretFile };
  }

  /** The parts of this deployment that the sweep does not cover, each with its remedy. */
  get untried(): string[] {
    const { isEmbedded, isInside, isScript, balancer, database } = this;
    const untried = [...new Set(this.#local?.servers)].flatMap((kind) => {
      if (kind !== 'postgres') return `${kind}, for which a folder stood`;
      return database ? [] : 'PostgreSQL, for which a folder stood (--database URL)';
    });
    if (database && !this.#namesDatabase) untried.push('PostgreSQL, since the service names no database');
    if (this.hasDatabase && !database?.proxies.length)
      untried.push('cut-off, which needs a database without TLS or a unix socket');
    if (isEmbedded && !isInside) untried.push('the real node of the service, and its store');
    if (isInside && !isScript && !balancer) untried.push('two copies (--copies 2)');
    if (balancer?.servers.size === 0) untried.push('one address for both copies, which needs a fixed port');
    return untried;
  }

  /** Starts the nodes and the service, unless they run. `hasOwnNodes`: `Cluster.local` starts real local nodes instead. */
  async open(hasOwnNodes = false): Promise<void> {
    if (this.#isOpen) return;
    const { jobs, nodes = 2, env = {} } = this.isInside ? { env: this.#options.env } : (this.#local ?? this.#options);
    const { copies = 1 } = this.#options;
    const own = [...(this.#local?.args ?? []), ...(this.#options.args ?? [])];
    const args = ['--spares', '0', ...settings, ...own, '--peers', `file:${this.#list}`];
    this.lab = await chaosLab({
      jobs: jobs ?? '',
      nodes: jobs && !hasOwnNodes ? nodes : 0,
      args,
      env: { ...env, ...this.#scratch(0), MUSTER_CHAOS_KILL: this.killMark },
      coordinator: false,
    });
    this.#isOpen = true;
    this.traffic = new Traffic();
    for (const [id, proxy] of this.lab.proxies) this.traffic.watch(id, proxy);
    this.list([...this.lab.nodes.keys()]);
    if (this.isInside) this.#inside = new InsideNodes(this.lab, this.traffic, this.copies, this.probe);
    if (this.isInside && copies > 1) this.balancer = new Balancer(this.probe);
    try {
      await this.startService();
    } catch (error) {
      const wanted = this.#wantedNodes();
      if (this.#lacksDatabase) {
        this.#sharesState = true;
        await this.stop();
        return this.open();
      }
      if (wanted === undefined) throw error;
      const { NODE_OPTIONS, NODE_COMPILE_CACHE } = this.lab.env;
      this.#local = { ...wanted, env: { ...wanted.env, NODE_OPTIONS, NODE_COMPILE_CACHE } };
      // An interrupted sweep must not leave the secrets of an environment on disk.
      writeFileSync(join(this.#dir, 'local.json'), JSON.stringify({ jobs: wanted.jobs, nodes: wanted.nodes }));
      await this.stop();
      if (copies > 1 && this.isInside && this.#namesDatabase && !this.hasDatabase)
        throw new ChaosError('Two copies share their state in PostgreSQL. Give the sweep one with --database URL.');
      await this.open();
    }
    if (copies > 1 && (!this.isInside || this.isScript))
      throw new ChaosError('--copies 2 is for a server that uses Cluster.start, without --node-arg.');
  }

  list(ids: readonly string[]): void {
    this.#listed = ids;
    writeFileSync(`${this.#list}.new`, ids.map((id) => this.lab.proxy(id).address).join('\n'));
    renameSync(`${this.#list}.new`, this.#list);
  }

  /** Starts the service unless it runs, and waits until it is ready. */
  async startService(): Promise<void> {
    if (this.isScript) return;
    const missing = (this.balancer ? [0, 1] : [0]).filter(
      (at) => !this.#mustLive.has(this.copies[at] as ServiceProcess),
    );
    if (missing.length === 0) return this.untilConnected();
    for (const at of missing) this.#mustLive.add(this.#launch(at));
    this.isFresh = true;
    this.#habits ??= await this.#learnHabits();
    await this.untilConnected();
    if (this.#habits.listens) await this.until('the service listens', () => this.#listens());
  }

  /** From now on, the end of this copy is no failure. */
  expectEnd(copy: ServiceProcess = this.service): void {
    this.#mustLive.delete(copy);
    this.balancer?.leaving.add(this.copies.indexOf(copy));
  }

  /** The next fault hits the copy with this node. */
  aimAt(id: string): void {
    this.service = this.copies.find(({ pid }) => pid === this.lab.node(id).service) ?? this.service;
  }

  async untilConnected(): Promise<void> {
    if (this.#habits?.connects && (this.listed.length > 0 || this.isInside))
      await this.until('the service is connected to all nodes', () => this.#isConnected());
  }

  /** The sessions of the service that a node has opened and not ended. */
  sessionsAt(node: NodeProcess): Line[] {
    const own = node
      .lines('session-opened')
      .filter((line) => this.traffic.incarnations.has(String(line['incarnation'])));
    return node.ending === undefined ? own.filter((line) => endOfSession(node, line) === undefined) : [];
  }

  /** The objects of the service and all temporary files, in one line each. */
  async stock(): Promise<string[]> {
    const objectsOf = (node: NodeProcess): ReturnType<NodeProcess['objects']> | [] =>
      node.ending ? [] : node.objects();
    const objects = await Promise.all(
      this.listed.map((id) => until(`node ${id} lists its objects`, () => objectsOf(this.lab.node(id)), this.timeout)),
    );
    // A node inside the service has its own folder there.
    const own = temporaryFiles(this.#temporary).filter(
      (path) => !path.startsWith(join(this.#temporary, 'muster-local-')),
    );
    return [
      ...objects
        .flat()
        .flatMap(({ key, coordinator }) =>
          this.traffic.incarnations.has(coordinator) ? `object ${key}, which the service has not dropped` : [],
        ),
      ...own.map((path) => `temporary file ${path} of the service`),
      ...temporaryFiles(this.lab.temporary).map((path) => `temporary file ${path} of a job`),
    ];
  }

  beginLoad(): Task {
    const { load } = this.#options;
    this.isFresh = false;
    if (load !== undefined && !this.isScript) return this.balancer ? this.#beginTwice(load) : this.begin(load);
    const service = this.#launch(0);
    return this.begin(async () => {
      if ((await service.ended).code !== 0) throw new Error(`The script ${endOf(service)}`);
    });
  }

  begin(action: Action, mayLeave = false): Task {
    const { nodes, secretFile } = this.endpoints;
    const cluster = { ...this.#scratch(0), MUSTER_NODES: nodes.join(), MUSTER_SECRET_FILE: secretFile };
    const { load, check, reset, faults = {} } = this.#options;
    const isUsers = [load, check, reset, ...Object.values(faults)].includes(action);
    const task = new Task(
      isUsers ? withVariables(action, this.#scratch(0)) : action,
      { ...this.#compileCache, ...process.env, ...this.#options.env, ...cluster },
      mayLeave,
    );
    this.#tasks.push(task);
    return task;
  }

  /** Resolves with the failure of a task, if it has one. */
  async finish(what: 'load' | 'check' | 'reset', task: Task): Promise<string | undefined> {
    await this.until(`the ${what} ends`, () => task.isOver);
    return task.failure === undefined ? undefined : `The ${what} has failed: ${task.failure}`;
  }

  /** Restores the user's data. If no node runs, their state begins empty. */
  async reset(): Promise<void> {
    const { reset, database, copies = 1 } = this.#options;
    if (database !== undefined) this.database ??= await ScratchDatabase.open(database, copies);
    if (!this.#isOpen) {
      rmSync(this.#data, { recursive: true, force: true });
      await this.database?.empty();
    }
    const failure = reset && (await this.finish('reset', this.begin(reset, true)));
    if (failure) throw new ChaosError(failure);
  }

  /** @throws after the timeout, if the sweep is aborted, and if the service ends by itself. */
  async until(what: string, holds: () => boolean, ms: number = this.timeout): Promise<void> {
    const look = (): boolean => {
      this.#options.signal?.throwIfAborted();
      if (this.#wantedNodes() !== undefined) throw new ChaosError('The service has called Cluster.local too late.');
      if (this.#lacksDatabase) throw new ChaosError('Several processes share the database. Use --database URL.');
      const ended = [...this.#mustLive].find(({ ending }) => ending !== undefined);
      if (ended === undefined) return holds();
      // It may turn out to be a script.
      if (this.#habits === undefined && ended.ending?.code === 0) return true;
      const who = `The service (process ${ended.pid}, ${this.#options.service.join(' ')})`;
      throw new ChaosError(`${who} ${endOf(ended)}${this.#advice}`);
    };
    await until(what, look, ms);
  }

  /** Whether the condition becomes true in time. */
  async happens(holds: () => boolean, ms: number): Promise<boolean> {
    const deadline = now() + ms;
    await this.until('', () => holds() || now() > deadline, Infinity);
    return holds();
  }

  async pause(ms: number): Promise<void> {
    await this.happens(() => false, ms);
  }

  /** Ends all processes. The next `open` begins with new nodes. */
  async stop(): Promise<void> {
    for (const task of this.#tasks.splice(0)) task.stop();
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#mustLive.clear();
    this.balancer?.close();
    this.#inside?.close();
    this.#inside = undefined;
    // Each trial has had its verdict, and nobody waits for the jobs that still run.
    for (const copy of this.copies.splice(0)) await copy.kill({ guardian: true });
    for (const node of this.lab.nodes.values()) node.signal('SIGINT');
    await this.lab.close().catch(() => undefined);
    rmSync(this.#list, { force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.stop();
      await this.database?.empty();
    } finally {
      this.#options.signal?.removeEventListener('abort', this.#tellOfCleanUp);
      await this.database?.close();
      rmSync(this.#dir, { recursive: true, force: true });
    }
  }

  /** Reports that clean-up has begun. It takes seconds, and a second Ctrl-C would interrupt it. */
  readonly #tellOfCleanUp = (): void => {
    const schemas = this.database ? ` and the schemas ${this.database.prefix}*` : '';
    this.#options.onProgress?.(`Please wait while the sweep removes ${this.#dir}${schemas}.`);
  };

  get #namesDatabase(): boolean {
    return this.#local?.servers?.includes('postgres') === true;
  }

  /** A hint that may explain why the service has ended. */
  get #advice(): string {
    if (this.balancer && !this.#namesDatabase)
      return '\nTwo copies can share state only in PostgreSQL. Give the service the option database, and the sweep --database URL.';
    if (this.listed.length > 0 || this.isLocal) return '';
    return '\nUnless it uses Cluster.start or Cluster.local, name its jobs module (--jobs).';
  }

  get #lacksDatabase(): boolean {
    if (!this.#namesDatabase || this.database) return false;
    return new Set(this.#inside?.of(this.service).map(({ pid }) => pid)).size > 1;
  }

  /** The variables that redirect a process from its real state to the sweep's scratch state. */
  #scratch(copy: number): NodeJS.ProcessEnv {
    return {
      MUSTER_CHAOS_DATA: this.#data,
      MUSTER_CHAOS_BEGAN: this.#began,
      MUSTER_CHAOS_DATABASE: this.database?.variableOf(copy),
    };
  }

  /** Runs the load twice at once, so that it reaches both copies. */
  #beginTwice(load: Action): Task {
    const both = [this.begin(load), this.begin(load)];
    return this.begin(async ({ signal }) => {
      for (const task of both) signal.addEventListener('abort', () => task.stop());
      await Promise.all(both.map(({ ended }) => ended));
      for (const { failure } of both) if (failure !== undefined) throw new Error(failure);
    });
  }

  #launch(copy: number): ServiceProcess {
    const nodes = this.#listed.length > 0 ? `file:${this.#list}` : '';
    const env = {
      MUSTER_NODES: nodes,
      MUSTER_SECRET_FILE: this.lab.secretFile,
      MUSTER_CHAOS: this.isLocal && nodes === '' ? undefined : this.#dir,
      ...this.#scratch(copy),
      MUSTER_CHAOS_TAP: this.#inside?.file,
      MUSTER_CHAOS_COPY: this.balancer && String(copy),
      TMPDIR: this.#temporary,
      NODE_OPTIONS: `${this.lab.env['NODE_OPTIONS'] ?? ''} ${this.probe.flag}`,
      ...this.#compileCache,
    };
    this.service = this.copies[copy] = this.lab.startService([...this.#options.service], { env });
    this.balancer?.leaving.delete(copy);
    return this.service;
  }

  async #learnHabits(): Promise<ServiceTraits> {
    const { load } = this.#options;
    let listens = false;
    const hasListened = (): boolean => (listens ||= this.#listens());
    await this.until('the service connects or listens', () => this.#isConnected() || hasListened());
    const doesBoth = await this.happens(() => hasListened() && this.#isConnected(), secondSign);
    // A service that runs jobs without a load may be a script, and only its exit shows that.
    if (load === undefined || this.traffic.jobs.size > 0) await this.happens(hasListened, this.timeout);
    this.isScript = !listens && this.service.ending !== undefined;
    if (this.isScript) this.#mustLive.clear();
    if (this.isScript) return { connects: false, listens };
    if (load === undefined)
      throw new ChaosError(
        `The service ${listens ? 'listens' : 'does not end within --timeout'}, so it needs a load (--load).`,
      );
    const connects = this.#isConnected();
    // The load shows whether a port is still to come, and whether a service that connects late uses `Cluster.local`.
    const failure = doesBoth ? undefined : await this.finish('load', this.begin(load));
    return { connects, listens: await this.happens(hasListened, failure ? this.timeout : 0) };
  }

  #listens(): boolean {
    const { balancer } = this;
    if (balancer) return this.copies.every((_, at) => balancer.serves(at));
    const ports = this.service.own.reduce((sum, pid) => sum + listenersOf(pid), 0);
    return ports > (this.#inside?.of(this.service).length ?? 0);
  }

  #isConnected(): boolean {
    const { listed, copies } = this;
    return (
      listed.length >= (this.isInside ? copies.length : 1) &&
      listed.every((id) => this.sessionsAt(this.lab.node(id)).length > 0)
    );
  }

  #wantedNodes(): LocalNodes | undefined {
    const file = join(this.#dir, 'local.json');
    if (this.isLocal || !existsSync(file)) return undefined;
    return JSON.parse(readFileSync(file, 'utf8')) as LocalNodes;
  }
}

export function endOfSession(node: NodeProcess, { incarnation, session }: Line): Line | undefined {
  return node.lines('session-ended').find((line) => line['incarnation'] === incarnation && line['session'] === session);
}
