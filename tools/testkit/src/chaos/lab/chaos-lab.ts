// The chaos lab: a cluster of real processes on one machine, into which tests inject faults. `ChaosLab` has four groups
// of methods:
// - start nodes, coordinators and services, and send requests;
// - disturb processes (signals, limits, control groups), links (proxies, namespaces), disks and clocks;
// - find what is left afterwards (`orphans.ts`, `verdict.ts`, `leftovers.ts`);
// - close everything.
// The lab notes each action in its `Timeline`, from which clean-up times and reports are computed.
import { anObject, anything, aSwitch, aText, checkOptions, refuseUnknown } from '@muster/base';
import { warnOnce } from '@muster/base/files';
import { type ConnectOptions } from '@muster/coordinator';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ChaosError } from '../chaos-error.ts';
import { CoordinatorProcess } from '../coordinator/coordinator-process.ts';
import type { RequestState, Verb } from '../coordinator/messages.ts';
import type { Limits } from '../process/limits.ts';
import { limitProcess } from '../process/limits.ts';
import type { Child } from '../process/child.ts';
import { now } from '../process/child.ts';
import { fill, makeRoom, mountSmall, unmount } from '../process/disk.ts';
import type { Controller } from '../process/cgroup.ts';
import { Cgroup } from '../process/cgroup.ts';
import { childrenOf, descendants, isAlive, processesWith, signalAll } from '../process/machine.ts';
import type { Way } from '../process/namespaces.ts';
import { Namespaces } from '../process/namespaces.ts';
import { Subreapers } from '../process/subreapers.ts';
import { setWallClock, wallClockOf } from '../process/wall-clock.ts';
import { until } from '../process/wait.ts';
import type { LinkFault } from '../proxy/link-fault.ts';
import { Proxy } from '../proxy/proxy.ts';
import { leftovers } from './leftovers.ts';
import { LabNetwork, type Party } from './network.ts';
import { NodeProcess } from './node-process.ts';
import { ObjectServerProcess } from './object-server.ts';
import type { Orphan, Scene } from './orphans.ts';
import { orphansIn } from './orphans.ts';
import { ServiceProcess } from './service-process.ts';
import { Timeline } from './timeline.ts';
import type { Verdict } from './verdict.ts';
import { findingsIn, findingsOf, waitForVerdict } from './verdict.ts';

/** Options of `chaosLab`. */
export interface ChaosLabOptions {
  /** Number of nodes, which are called `n1`, `n2`, …, or their names. */
  readonly nodes: number | readonly string[];
  /** The module that exports the jobs: a URL, or a path relative to the working directory. */
  readonly jobs: string | URL;
  /** Protocol constants of nodes and coordinator that differ from the defaults. A short `lease` makes tests short. */
  readonly constants?: ConnectOptions['constants'];
  readonly shards?: ConnectOptions['shards'];
  /** The seed of the proxies. Default: 0. */
  readonly seed?: number | string;
  /** Size in bytes of a separate file system for each node's data. Only root can mount it. Default: a directory. */
  readonly disk?: number;
  /**
   * Gives each node and the coordinator's machine its own network namespace, joined by cables that `drop` cuts. There are
   * no proxies then. Only root can do this. Default: false.
   */
  readonly namespaces?: boolean;
  /** Allows to set the wall clock of all processes. This needs libfaketime. Default: false. */
  readonly wallClock?: boolean;
  /** More options of `muster-worker` for all nodes. */
  readonly args?: readonly string[];
  /** Environment variables for all processes, in addition to those of this one. */
  readonly env?: NodeJS.ProcessEnv;
  /** Whether to start and connect a coordinator. Default: true. */
  readonly coordinator?: boolean;
}

/** How long a lab waits for processes to be gone. */
export interface Within {
  /**
   * The time limit in ms. It counts from the end of the work's caller, or from this call if the lab has not seen that
   * end.
   */
  readonly within: number;
}

/** Labs of this process with resources that outlive it: mounts, namespaces and control groups. */
const openLabs: Set<ChaosLab> = new Set();

/** Closes all labs of this process. Call this when the process is asked to end. */
export async function closeLabs(): Promise<void> {
  await Promise.allSettled(Array.from(openLabs, (lab) => lab.close()));
}

/** Time for nodes and coordinators to end when the lab is closed, in addition to a lease, in ms. */
const closing = 10_000;

/**
 * A cluster of real processes on this machine. Each node has its own proxy and directory. Nodes and services run under
 * subreapers, so the lab sees all that they start. Closing the lab ends everything, and throws if anything is left.
 */
export class ChaosLab {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'muster-chaos-'));
  readonly secret: string = randomBytes(32).toString('hex');
  /** The directory for temporary files of all processes. It should be empty at the end. */
  readonly temporary: string = join(this.dir, 'temporary');
  /** @internal Temporary files that no verdict counts. */
  readonly keptFiles: Set<string> = new Set();
  /** @internal Overrides of the lab's options for single nodes, used from their next start. */
  readonly launches: Map<string, { jobs: string; command: string; args: readonly string[] }> = new Map();
  readonly timeline: Timeline = new Timeline();
  /** The latest process of each node. */
  readonly nodes: Map<string, NodeProcess> = new Map();
  /** All processes of nodes, including ended ones. */
  readonly agents: NodeProcess[] = [];
  readonly proxies: Map<string, Proxy> = new Map();
  readonly network: LabNetwork = new LabNetwork(this.proxies);
  readonly coordinators: CoordinatorProcess[] = [];
  /** All processes of services, including ended ones. */
  readonly services: ServiceProcess[] = [];
  /** The server for objects that nodes share. Undefined until `startObjectServer`. */
  objectServer: ObjectServerProcess | undefined;
  /** The pids of reapers, which do not carry the lab's mark. */
  readonly reapers: Set<number> = new Set();
  readonly #options: ChaosLabOptions;
  readonly #subreapers: Subreapers = new Subreapers(this.dir);
  readonly #stopped: Set<number> = new Set();
  readonly #namespaces: Namespaces | undefined;
  readonly #groups: Map<string, Cgroup> = new Map();
  /** The address of each node in its namespace. */
  readonly #hosts: Map<string, string> = new Map();
  #requests = 0;
  #closed: Promise<void> | undefined;

  private constructor(options: ChaosLabOptions) {
    this.#options = options;
    if (options.namespaces === true) this.#namespaces = new Namespaces();
    mkdirSync(this.temporary);
    writeFileSync(this.secretFile, this.secret, { mode: 0o600 });
  }

  static async open(options: ChaosLabOptions): Promise<ChaosLab> {
    refuseUnknown(
      options,
      ['nodes', 'jobs', 'constants', 'shards', 'seed', 'disk', 'namespaces', 'wallClock', 'args', 'env', 'coordinator'],
      'chaosLab',
    );
    const { nodes: asked, jobs } = options;
    if (typeof jobs !== 'string' && !(jobs instanceof URL))
      throw new ChaosError('"jobs" must be the path or URL of the module that exports the jobs.');
    const lab = new ChaosLab(options);
    openLabs.add(lab);
    const names = typeof asked === 'number' ? Array.from({ length: asked }, (_, i) => `n${i + 1}`) : asked;
    try {
      await Promise.all(names.map((id) => lab.#open(id)));
      await Promise.all(names.map((id) => lab.#start(id)));
      if (options.coordinator !== false) await lab.startCoordinator();
    } catch (error) {
      await lab.close().catch(() => undefined);
      throw error;
    }
    return lab;
  }

  get secretFile(): string {
    return join(this.dir, 'secret');
  }

  /**
   * A variable in the environment of all processes except reapers. Executors pass on TMPDIR, and guardians everything.
   */
  get mark(): string {
    return `TMPDIR=${this.temporary}`;
  }

  /** The environment of all processes. */
  get env(): NodeJS.ProcessEnv {
    // Muster's own variables may lead to a real cluster.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('MUSTER_'));
    return { ...Object.fromEntries(inherited), ...this.#wallClock, ...this.#options.env, TMPDIR: this.temporary };
  }

  /** The data directory of a node. */
  dataDir(id: string): string {
    return join(this.dir, `data-${id}`);
  }

  /** The addresses for coordinators: those of the proxies, or of the nodes in their namespaces. */
  get addresses(): string[] {
    return Array.from(this.proxies, ([id, { address, target }]) => {
      const host = this.#hosts.get(id);
      return host === undefined ? address : `ws://${host}:${target}`;
    });
  }

  /** The latest coordinator. @throws ChaosError if none was started. */
  get coordinator(): CoordinatorProcess {
    const newest = this.coordinators.at(-1);
    if (newest === undefined) throw new ChaosError('The lab has no coordinator; call startCoordinator() first.');
    return newest;
  }

  /** @throws ChaosError for an unknown node. */
  node(id: string): NodeProcess {
    const node = this.nodes.get(id);
    if (node === undefined)
      throw new ChaosError(`Unknown node "${id}"; known nodes: ${[...this.nodes.keys()].join(', ')}.`);
    return node;
  }

  /** @throws ChaosError for an unknown node. */
  proxy(id: string): Proxy {
    return this.proxies.get(this.node(id).id) as Proxy;
  }

  /** Starts another coordinator, and waits until it is connected to `minNodes` nodes. Default: all. */
  async startCoordinator(more: Partial<ConnectOptions> = {}): Promise<CoordinatorProcess> {
    const coordinator = new CoordinatorProcess(this.env, this.#namespaces?.within());
    this.coordinators.push(coordinator);
    const { constants, shards } = this.#options;
    await coordinator.tell('connect', {
      nodes: this.addresses,
      secret: this.secret,
      minNodes: this.nodes.size,
      ...(constants && { constants }),
      ...(shards && { shards }),
      ...more,
    });
    this.timeline.note('coordinator', 'start', `process ${coordinator.pid} is connected`);
    return coordinator;
  }

  /** Starts a program of your own, with `env` in addition to the lab's environment. It ends with the lab. */
  startService(
    [command = '', ...args]: readonly string[],
    given: { readonly env?: NodeJS.ProcessEnv | undefined; readonly cwd?: string | undefined } = {},
  ): ServiceProcess {
    checkOptions(given, { env: anObject, cwd: aText }, { of: 'startService' });
    const options = { cwd: given.cwd, env: { ...this.env, ...given.env }, detached: true };
    const child = this.#subreapers.spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe', 'ignore'] });
    const service = new ServiceProcess(child, this.timeline);
    this.services.push(service);
    this.timeline.note('coordinator', 'start', `the service is process ${service.pid}`);
    return service;
  }

  /** Starts one more node. Coordinators that are connected do not learn of it. @throws ChaosError for a name that is in use. */
  async addNode(id: string): Promise<NodeProcess> {
    if (this.proxies.has(id)) throw new ChaosError(`The lab already has a node "${id}"; choose another name.`);
    await this.#open(id);
    return this.#start(id);
  }

  /** Restarts a node that has ended or ends within 10 s, with the same address and directory. */
  async restartAgent(id: string): Promise<NodeProcess> {
    await this.node(id).gone(`node ${id}, which is to be started again,`);
    return this.#start(id);
  }

  /** Reloads the jobs module of a node, like SIGHUP. @throws the node's message if that fails. */
  async reload(id: string): Promise<void> {
    const node = this.node(id);
    const times = node.lines('jobs-reloaded').length;
    this.timeline.note(id, 'note', 'reloads its jobs');
    node.signal('SIGHUP');
    await until(`node ${id} has reloaded its jobs`, () => node.lines('jobs-reloaded').length > times, 30_000);
  }

  /** Drains a node, like SIGTERM. It ends after its jobs, or after the time in the constant `drain`. */
  drain(id: string): number {
    this.node(id).signal('SIGTERM');
    return this.timeline.note(id, 'end', 'SIGTERM, drains');
  }

  /** The name under which jobs reach the object server. They use the lab's secret. */
  get objectServerName(): string {
    return basename(this.dir).toLowerCase();
  }

  /** Starts an object server for the jobs of all nodes. Faults can name it as `objects`. */
  async startObjectServer(): Promise<void> {
    const { secret, env, objectServerName: name } = this;
    this.objectServer = new ObjectServerProcess({ name, secret, env });
    await this.objectServer.ready();
    this.timeline.note('lab', 'start', `the object server ${name} is ready, process ${this.objectServer.pid}`);
  }

  /** Calls a job through the latest coordinator. @throws the ClusterError from there */
  async call(job: string, args: object = {}, options: object = {}): Promise<unknown> {
    return this.coordinator.tell('call', job, args, options);
  }

  /** Sends `kind.message` to the actor with this key, through the latest coordinator. */
  async ask(message: string, key: string, args: object = {}, options: object = {}): Promise<unknown> {
    return this.coordinator.tell('ask', message, args, { ...options, key });
  }

  /** Starts a request and reads it to its end. `state()` returns the result. */
  async begin(verb: Verb, job: string, args: object = {}, options: object = {}): Promise<StartedRequest> {
    const { coordinator } = this;
    const name = `request ${(this.#requests += 1)}`;
    await coordinator.begin(name, verb, job, args, options);
    return new StartedRequest(coordinator, name);
  }

  /** Resolves when `count` jobs run on all nodes together. @throws after 10 s, with the latest errors of jobs. */
  async untilRunning(count: number): Promise<void> {
    const running = (): number => this.agents.reduce((sum, node) => sum + node.running.length, 0);
    await until(`${count} jobs run`, () => running() >= count).catch((late: Error) => {
      const ofNodes = this.agents.flatMap((node) => node.lines('exit')).sort((a, b) => a.at - b.at);
      const failures = [
        ...ofNodes.map(({ job, why }) => `${String(job)}: ${String(why)}`),
        ...this.coordinators.flatMap(({ failure }) => failure ?? []),
      ];
      throw withFailures(late, failures);
    });
  }

  /** Sends SIGKILL. Resolves with its time when the process is dead. */
  async killCoordinator(): Promise<number> {
    const { coordinator } = this;
    const at = this.#kill('coordinator', coordinator.pid);
    await coordinator.gone('the coordinator');
    return at;
  }

  /** Sends SIGKILL. @throws ChaosError if the coordinator has no guardian at this moment. */
  async killGuardian(): Promise<number> {
    return this.#kill('guardian', this.#pidOf('guardian'));
  }

  async killAgent(id: string): Promise<number> {
    const node = this.node(id);
    const at = this.#kill(id, node.pid);
    await node.gone(`node ${id}`);
    return at;
  }

  async killReaper(id: string): Promise<number> {
    return this.#kill(id, this.node(id).reaper ?? 0, 'its reaper');
  }

  /** Kills several processes at once, so that none sees the others die. It also accepts `reaper of n1` and `executors of n1`. */
  async killAll(...parties: Party[]): Promise<number> {
    const found = (): (readonly [Party, number])[] =>
      parties.flatMap((party) => this.#pidsOf(party).map((pid) => [party, pid] as const));
    // A busy machine may delay a signal after the previous one. So all are stopped first: a stopped process neither sees a
    // death nor replaces a dead process. The second look finds what was started before that.
    if (parties.length > 1) for (const [, pid] of found()) if (isAlive(pid)) process.kill(pid, 'SIGSTOP');
    const pids = found();
    const moments = pids.map(([party, pid]) => this.#kill(party, pid));
    const own = this.#children.filter((child) => pids.some(([, pid]) => pid === child.pid));
    await Promise.all(own.map((child) => child.gone(`process ${child.pid}`)));
    await until('all are dead', () => pids.every(([, pid]) => !isAlive(pid)));
    return moments[0] ?? now();
  }

  /** Sends SIGSTOP: the process exists but does nothing. */
  stop(party: Party): number {
    const pid = this.#pidOf(party);
    this.#stopped.add(pid);
    process.kill(pid, 'SIGSTOP');
    return this.timeline.note(party, 'stop', `SIGSTOP to process ${pid}`);
  }

  /** Sends SIGCONT to all stopped processes of the party. */
  continue(party: Party): number {
    const pid = this.#pidOf(party);
    this.#stopped.delete(pid);
    process.kill(pid, 'SIGCONT');
    return this.timeline.note(party, 'heal', `SIGCONT to process ${pid}`);
  }

  /** Limits a running process with `prlimit`. */
  limit(party: Party, limits: Limits): void {
    limitProcess(this.#pidOf(party), limits);
    this.timeline.note(party, 'fault', `limits ${JSON.stringify(limits)}`);
  }

  /** Separates two parties until `heal()`: nodes by name, `coordinator`, `guardian`. */
  partition(a: Party, b: Party): () => void {
    return this.fault(a, b, { kind: 'hold' });
  }

  /**
   * Applies a fault to all links between two parties. Returns a function that removes it.
   * @throws ChaosError for an unknown name, and if neither party is a node, because then they have no link.
   */
  fault(a: Party, b: Party, fault: LinkFault): () => void {
    const callers = ['coordinator', 'guardian'];
    for (const party of [a, b]) if (!callers.includes(party)) this.node(party);
    if (callers.includes(a) && callers.includes(b))
      throw new ChaosError(`There is no link between ${a} and ${b}; one of them must be a node.`);
    this.timeline.note(this.nodes.has(b) ? b : a, 'fault', `${describe(fault)} between ${a} and ${b}`);
    return this.network.fault(a, b, fault);
  }

  /** Fills the file system of a node's data until `makeRoom`. @throws ChaosError without the option `disk`. */
  fillDisk(id: string): void {
    const { disk } = this.#options;
    if (disk === undefined) throw new ChaosError('Disks can only be filled in a lab with the option "disk".');
    fill(this.dataDir(id), disk);
    this.timeline.note(id, 'fault', 'its disk is full');
  }

  makeRoom(id: string): void {
    makeRoom(this.dataDir(id));
    this.timeline.note(id, 'heal', 'there is room on its disk');
  }

  /**
   * Silently drops all traffic to a node (`to`), from it, or both, until `heal()`.
   * @throws ChaosError without the option `namespaces`.
   */
  drop(id: string, way: Way): void {
    if (this.#namespaces === undefined)
      throw new ChaosError('Cables can only be cut in a lab with the option "namespaces".');
    this.#namespaces.drop(id, way);
    this.timeline.note(id, 'fault', `its cable is cut (${way})`);
  }

  /** Freezes a whole machine with its control group until `thaw`: that of a node, or the coordinator's. */
  freeze(party: Party): void {
    this.#group('freezer', party).freeze();
    this.timeline.note(party, 'stop', 'its machine is frozen');
  }

  thaw(party: Party): void {
    this.#group('freezer', party).thaw();
    this.timeline.note(party, 'heal', 'its machine continues');
  }

  /** Limits a machine to its current bytes or processes plus `more`. Infinity: no limit. */
  squeeze(party: Party, what: 'memory' | 'pids', more: number): void {
    const group = this.#group(what, party);
    group.limit(group.used + more);
    this.timeline.note(party, more === Infinity ? 'heal' : 'fault', `${what}: ${more} more than now`);
  }

  /** Sets the wall clock of all processes this number of seconds ahead. @throws ChaosError without the option `wallClock`. */
  setWallClock(seconds: number): void {
    if (this.#options.wallClock !== true)
      throw new ChaosError('Clocks can only be set in a lab with the option "wallClock".');
    setWallClock(this.#clockFile, seconds);
    this.timeline.note('lab', 'fault', `wall clocks are ${seconds} s ahead`);
  }

  /** The cables, control groups and clocks whose faults had an effect. */
  get fired(): string[] {
    const groups = [...this.#groups].flatMap(([name, { fired }]) => (fired ? [name.split(' ')[0] ?? ''] : []));
    return [...(this.#namespaces?.fired === true ? ['drop'] : []), ...groups];
  }

  /** Removes the faults of all links. Lost data stays lost, unless TCP sends it again. */
  heal(): void {
    this.network.heal();
    this.#namespaces?.heal();
    this.timeline.note('lab', 'heal', 'all links are healed');
  }

  /**
   * Lists the processes whose caller is gone. Jobs of a living service, background jobs and programs that the jobs
   * module keeps do not count.
   */
  orphans(): Orphan[] {
    return orphansIn(this.#scene(false));
  }

  /**
   * Waits until there are no orphans. Resolves with the time since the latest fault in ms.
   * @throws ChaosError with the remaining processes after `within` milliseconds.
   */
  async expectNoOrphans({ within }: Within): Promise<number> {
    for (const text of this.#unseen) warnOnce(text, text, 'MUSTER_SYSTEM');
    const others = { objects: [], files: [], unseen: [] };
    const verdict = await waitForVerdict(
      this.#scene(false),
      async () => ({ processes: this.orphans(), ...others }),
      within,
      this.#lastFaultAt,
    );
    if (verdict.passed) return verdict.ms;
    const left = findingsOf(verdict);
    throw new ChaosError(`${left.length} processes of jobs still run after ${within} ms: ${left.join('; ')}.`);
  }

  /**
   * Waits until nothing is left that nobody wants: processes, objects of nodes and temporary files. Otherwise it resolves with them after
   * `within` ms. `idle`: no client waits for a service any more, so only background jobs are still wanted.
   */
  async verdict(options: Within & { readonly idle?: boolean }): Promise<Verdict> {
    checkOptions(options, { within: anything, idle: aSwitch }, { of: 'verdict' });
    const { within, idle = false } = options;
    const scene = this.#scene(idle);
    return waitForVerdict(
      scene,
      () => findingsIn(scene, this.temporary, this.#unseen, this.keptFiles),
      within,
      this.#lastFaultAt,
    );
  }

  /** Everything that exists besides running nodes: processes, sockets and files. One sentence each. */
  leftovers(): string[] {
    return leftovers(this, this.#pids());
  }

  /** Ends everything. @throws ChaosError if something does not end, or is left. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #open(id: string): Promise<void> {
    const { disk } = this.#options;
    if (disk !== undefined) mountSmall(this.dataDir(id), disk);
    if (this.#namespaces !== undefined) this.#hosts.set(id, this.#namespaces.add(id));
    this.proxies.set(id, await Proxy.open({ seed: `${this.#options.seed ?? 0}/${id}` }));
  }

  async #start(id: string): Promise<NodeProcess> {
    const proxy = this.proxies.get(id) as Proxy;
    const launch = this.launches.get(id);
    const { args = [], constants = {}, jobs } = { ...this.#options, ...launch };
    const settings = Object.entries(constants).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
    const host = this.#hosts.get(id);
    const address = `${args.includes('--tls-ca') ? 'wss' : 'ws'}://${host ?? '127.0.0.1'}:${proxy.target}`;
    const listen = proxy.target === 0 && host === undefined ? [] : ['--listen', address];
    const plain = host === undefined ? [] : ['--plaintext'];
    const peers = host === undefined && !args.includes('--peers') ? ['--peers', this.addresses.join()] : [];
    const { secretFile, env } = this;
    const within = this.#namespaces?.within(id);
    const node = new NodeProcess(
      {
        id,
        secretFile,
        env,
        lab: this.dir,
        dataDir: this.dataDir(id),
        jobs: jobs instanceof URL ? fileURLToPath(jobs) : resolve(jobs),
        args: [...args, ...settings, ...listen, ...plain, ...peers, '--advertise', proxy.authority],
        ...(within && { within }),
        ...(launch && { command: launch.command }),
      },
      this.#subreapers.spawn,
    );
    this.nodes.set(id, node);
    this.agents.push(node);
    await node.ready();
    proxy.target = node.port;
    this.reapers.add(node.reaper ?? 0);
    this.timeline.note(id, 'start', `process ${node.pid} is ready`);
    return node;
  }

  get #clockFile(): string {
    return join(this.dir, 'wall-clock');
  }

  get #wallClock(): NodeJS.ProcessEnv {
    return this.#options.wallClock === true ? wallClockOf(this.#clockFile) : {};
  }

  /** Puts all processes of a machine into a control group, with everything that they will start. */
  #group(controller: Controller, party: Party): Cgroup {
    const name = `${controller} ${party}`;
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    const group = new Cgroup(controller);
    this.#groups.set(name, group);
    const agent = this.nodes.get(party);
    const all = (): number[] =>
      agent === undefined
        ? [this.coordinator.pid, ...this.coordinator.guardians]
        : [agent.pid, ...childrenOf(agent.pid).map(({ pid }) => pid), ...agent.marked];
    // The second pass catches processes that were started during the first one.
    for (let look = 0; look < 2; look += 1) group.add(all());
    return group;
  }

  #pidsOf(party: Party): number[] {
    const [, whose, id = ''] = /^(reaper|executors) of (.+)$/.exec(party) ?? [];
    if (whose === 'reaper') return [this.node(id).reaper ?? 0];
    if (whose === 'executors') return this.node(id).executors;
    return [this.#pidOf(party)];
  }

  get #children(): Child[] {
    return [...this.coordinators, ...this.agents, ...(this.objectServer === undefined ? [] : [this.objectServer])];
  }

  #pidOf(party: Party): number {
    if (party === 'coordinator') return this.coordinator.pid;
    if (party === 'objects') return this.objectServer?.pid ?? 0;
    if (party !== 'guardian') return this.node(party).pid;
    const [guardian] = this.coordinator.guardians;
    if (guardian === undefined) throw new ChaosError('The coordinator has no guardian at this moment.');
    return guardian;
  }

  #kill(party: Party, pid: number, whom = `process ${pid}`): number {
    if (pid === 0) throw new ChaosError(`"${party}" has no process to kill.`);
    const at = this.timeline.note(party, 'kill', `SIGKILL to ${whom}`);
    const own = this.#children.find((child) => child.pid === pid);
    if (own === undefined) process.kill(pid, 'SIGKILL');
    else own.signal('SIGKILL');
    return at;
  }

  #scene(idle: boolean): Scene {
    const { agents: nodes, coordinators, services, proxies } = this;
    return { nodes, coordinators, services, proxies, idle, subreapers: this.#subreapers.pids };
  }

  /** The time of the latest fault, or now if there was none. */
  get #lastFaultAt(): number {
    const { events, lastBlow } = this.timeline;
    return events.some(({ at }) => at === lastBlow) ? lastBlow : now();
  }

  get #unseen(): string[] {
    if (this.#subreapers.areAvailable) return [];
    return [
      `The lab may miss processes that have left their parent. It needs Linux on x64 or arm64, and a TMPDIR that allows programs; got ${tmpdir()}.`,
    ];
  }

  /** All processes of the lab, without its subreapers. */
  #pids(): number[] {
    const [below, subreapers] = [descendants(), [...this.#subreapers.pids.values()]];
    const all = [...processesWith(this.mark), ...subreapers.flatMap((pid) => below(pid))];
    return all.flatMap(({ pid }) => (subreapers.includes(pid) ? [] : pid));
  }

  async #close(): Promise<void> {
    for (const pid of this.#stopped) if (isAlive(pid)) process.kill(pid, 'SIGCONT');
    this.network.heal();
    this.#namespaces?.heal();
    for (const [name, group] of this.#groups) if (name.startsWith('freezer')) group.thaw();
    await Promise.all(this.coordinators.map((each) => endCoordinator(each)));
    await Promise.allSettled(this.services.filter(({ ending }) => ending === undefined).map((each) => each.kill()));
    const nodes = this.agents.filter(({ ending }) => ending === undefined);
    // Nodes must still be able to answer. Without an answer, a guardian stays until the leases have expired.
    const lease = this.#options.constants?.lease ?? 5_000;
    const patience = 1.1 * lease + closing;
    const guardians = (): number[] =>
      processesWith(this.mark).flatMap(({ pid, command }) => (command.includes('guardian/main.js') ? [pid] : []));
    await until('all guardians have gone', () => guardians().length === 0, patience).catch(() => undefined);
    const ending = [...nodes, ...(this.objectServer === undefined ? [] : [this.objectServer])];
    for (const child of ending) child.signal('SIGTERM');
    const ended = (): boolean => ending.every((child) => child.ending !== undefined);
    await until('all nodes have ended', ended, patience).catch(() => undefined);
    await Promise.all(Array.from(this.proxies.values(), (proxy) => proxy.close()));
    let left: string[] = [];
    await until('nothing is left', () => (left = this.leftovers()).length === 0, 5_000).catch(() => undefined);
    const areDead = (): boolean => (signalAll(this.#pids(), 'SIGKILL'), this.#pids().length === 0);
    if (left.length > 0) await until('the leftovers are dead', areDead).catch(() => undefined);
    this.#subreapers.close();
    for (const group of this.#groups.values()) group.close();
    this.#namespaces?.close();
    if (this.#options.disk !== undefined) for (const id of this.proxies.keys()) unmount(this.dataDir(id));
    rmSync(this.dir, { recursive: true, force: true });
    openLabs.delete(this);
    if (left.length > 0) throw new ChaosError(`The lab has leftovers: ${left.join('; ')}.`);
  }
}

/** A started request. */
export class StartedRequest {
  readonly #coordinator: CoordinatorProcess;
  readonly #name: string;

  constructor(coordinator: CoordinatorProcess, name: string) {
    this.#coordinator = coordinator;
    this.#name = name;
  }

  state(): Promise<RequestState> {
    return this.#coordinator.state(this.#name);
  }

  async abort(): Promise<void> {
    await this.#coordinator.tell('abort', this.#name);
  }

  /** Resolves when it has ended. @throws after `ms` milliseconds. */
  ended(ms?: number): Promise<RequestState> {
    return until(`${this.#name} has ended`, async () => this.#endedState(), ms);
  }

  /** Resolves when this number of rows has arrived. @throws after `ms` milliseconds, with the error of the request. */
  async rows(count: number, ms?: number): Promise<void> {
    await until(`${this.#name} has ${count} rows`, async () => (await this.state()).rows >= count, ms).catch(
      async (late: Error) => {
        const { error } = await this.state();
        throw withFailures(late, error === undefined ? [] : [error.message]);
      },
    );
  }

  async #endedState(): Promise<RequestState | undefined> {
    const state = await this.state();
    return state.ended ? state : undefined;
  }
}

/** Starts nodes and a coordinator as real processes. Resolves when the coordinator is connected to all nodes. */
export function chaosLab(options: ChaosLabOptions): Promise<ChaosLab> {
  return ChaosLab.open(options);
}

function describe({ kind, ...rest }: LinkFault): string {
  const facts = Object.entries(rest).map(([name, value]) => `${name} ${String(value)}`);
  return [kind, ...facts].join(' ');
}

/** Adds to a failed wait what probably explains it. */
function withFailures(late: Error, failures: readonly string[]): Error {
  if (failures.length > 0) late.message += ` Jobs have failed: ${[...new Set(failures)].slice(-3).join('; ')}`;
  return late;
}

/** Closes a coordinator, and kills it if it does not end. */
async function endCoordinator(coordinator: CoordinatorProcess): Promise<void> {
  if (coordinator.ending !== undefined) return;
  const late = new Promise((done) => setTimeout(done, 5_000).unref());
  await Promise.race([coordinator.tell('close').catch(() => undefined), late]);
  coordinator.signal('SIGKILL');
  await coordinator.gone('the coordinator');
}
