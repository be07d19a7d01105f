// Injects faults into the simulated cluster. It kills, stops and restarts processes itself, and passes faults of links
// and stores to `network-faults.ts` and `store-faults.ts`. `FaultRecorder` notes each fault for the checker.
import type { Phase, SimProcess } from '../simulation/sim-process.ts';
import type { World } from '../simulation/world.ts';
import type { Fault, FaultKind, FaultOf } from './fault.ts';
import { NetworkFaults } from './network-faults.ts';
import { injectStoreFaults, loseStores } from './store-faults.ts';
import { FaultRecorder } from './fault-recorder.ts';

/** Ways to break a node permanently. */
export const brokenForGood = ['stop', 'clog to', 'clog from', 'partition', 'kill'] as const;

/** Time in ms until a coordinator has learned about reloaded jobs. */
const heard = 5_000;

/** Time in ms until a drained node is restarted. */
const restart = 300;

/** Carries out a schedule of faults, and counts those that had an effect. */
export class Injector {
  readonly #world: World;
  readonly #recorder: FaultRecorder;
  readonly #network: NetworkFaults;
  /** Processes that will be killed while they send a certain frame. */
  readonly #fused: Set<SimProcess> = new Set();
  #healed = false;

  constructor(world: World) {
    this.#world = world;
    this.#recorder = new FaultRecorder(world);
    this.#network = new NetworkFaults(world, this.#recorder);
  }

  /** Number of effective faults by kind. Absent: none. */
  get fired(): ReadonlyMap<FaultKind, number> {
    return this.#recorder.fired;
  }

  schedule(faults: readonly Fault[]): void {
    for (const fault of faults) this.#world.after(fault.at, () => this.inject(fault));
  }

  /** Carries out one fault now, if its target exists. */
  inject(fault: Fault): void {
    if (!this.#recorder.over) this.#apply(fault);
  }

  /** Ends all faults: lasting ones are undone, and everything is restarted. */
  heal(): void {
    this.calm();
    this.#healed = true;
    this.#recorder.note('healed');
  }

  /** Like `heal`, but coordinators are still restarted, and `breakForGood` may follow. */
  calm(): void {
    this.#recorder.end();
    for (const process of this.#fused) process.killAfter(Infinity);
    for (const node of this.#world.nodes) if (!node.isUp) this.#startNode(node.id);
    this.#startCoordinator();
    this.#startRival();
  }

  /** Breaks a node until `heal`. */
  breakForGood(id: string, how: (typeof brokenForGood)[number]): void {
    const node = this.#world.node(id);
    const number = `${id} for good`;
    this.#recorder.note('fault', { kind: `${how} for good`, number, hits: [id, `net ${id}`], ms: 600_000 });
    if (how === 'kill') return node.killAgent();
    const [to, from] = this.#network.between(id);
    const cut = { stop: [], 'clog to': [to], 'clog from': [from], partition: [to, from] }[how];
    if (how === 'stop') node.process?.stop();
    const free = this.#network.clogged(cut);
    this.#recorder.until(() => {
      node.process?.continue();
      free();
      this.#recorder.note('over', { number });
    });
  }

  #apply(fault: Fault): void {
    switch (fault.kind) {
      case 'kill-coordinator':
        return this.#killCoordinator(fault);
      case 'kill-rival':
        return this.#killRival(fault);
      case 'kill-guardian':
        return this.#killGuardian(fault);
      case 'kill-container':
        return this.#killContainer(fault);
      case 'kill-agent':
        return this.#killAgent(fault);
      case 'kill-reaper':
        return this.#killReaper(fault);
      case 'kill-executor':
        return this.#killExecutor(fault);
      case 'lose-coordinator':
        return this.#loseCoordinator(fault);
      case 'lose-node':
        return this.#loseNode(fault);
      case 'stall-coordinator':
        return this.#stop(fault, this.#world.coordinator?.process, 'c', fault.first);
      case 'stall-when-down':
        return this.#stallWhenDown(fault);
      case 'stop-guardian':
        return this.#stop(fault, this.#world.coordinator?.guardian?.process, 'g');
      case 'stop-agent':
        return this.#stop(fault, this.#world.node(fault.node).process, fault.node, fault.first);
      case 'stop-coordinator-machine':
        return this.#stopMachine(fault);
      case 'drain':
        return this.#drain(fault);
      case 'reload':
        return this.#reload(fault);
      case 'slow':
        return this.#network.slow(fault);
      case 'clog':
      case 'partition':
        return this.#network.cut(fault);
      case 'cut-off':
        return this.#network.cutOff(fault);
      case 'swizzle':
        return this.#network.swizzle(fault);
      case 'jump-wall-clock':
        return this.#jump(fault);
      case 'operate':
        return this.#operate(fault);
      case 'store-failing':
      case 'store-full':
      case 'store-slow':
        return injectStoreFaults(this.#world, this.#recorder, fault);
      case 'store-lost':
        return loseStores(this.#world, this.#recorder, fault);
      default:
        return this.#network.hurt(fault);
    }
  }

  #killCoordinator(fault: FaultOf<'kill-coordinator'>): void {
    const { coordinator } = this.#world;
    if (coordinator === undefined || coordinator.process.isDead) return;
    coordinator.process.whenDead(() => this.#world.after(fault.down, () => this.#startCoordinator()));
    this.#kill(fault, coordinator.process, 'c', fault.down);
  }

  #killRival(fault: FaultOf<'kill-rival'>): void {
    const { rival } = this.#world;
    if (rival === undefined || rival.process.isDead) return;
    rival.process.whenDead(() => this.#world.after(fault.down, () => this.#startRival()));
    this.#kill(fault, rival.process, 'c2', fault.down);
  }

  #killGuardian(fault: FaultOf<'kill-guardian'>): void {
    const guardian = this.#world.coordinator?.guardian;
    if (guardian !== undefined) this.#kill(fault, guardian.process, 'g', 1_000);
  }

  /** Kills both, but not while the guardian waits for an answer, because its kernel might then reset the connection. */
  #killContainer(fault: FaultOf<'kill-container'>): void {
    const { coordinator, network } = this.#world;
    const guardian = coordinator?.guardian;
    if (coordinator === undefined || coordinator.process.isDead || guardian === undefined) return;
    const both = [coordinator.process, guardian.process];
    network.whenIdle(guardian.process, () => {
      if (this.#recorder.over || both.some(({ state }) => state !== 'running')) return;
      this.#recorder.begin(fault, ['c', 'g'], fault.stopped + fault.down);
      coordinator.process.whenDead(() => this.#world.after(fault.down, () => this.#startCoordinator()));
      for (const process of both) process.stop();
      const kill = (): void => both.forEach((process) => process.kill());
      this.#world.after(fault.stopped, this.#recorder.until(kill));
    });
  }

  #killAgent(fault: FaultOf<'kill-agent'>): void {
    const { process } = this.#world.node(fault.node);
    if (process === undefined || process.isDead) return;
    process.whenDead(() => this.#world.after(fault.down, () => this.#startNode(fault.node)));
    this.#kill(fault, process, fault.node, fault.down);
  }

  /** Kills it now, or after this number of further frames in the middle of a tick. Then it only counts if that happens. */
  #kill(
    fault: FaultOf<'kill-coordinator' | 'kill-rival' | 'kill-guardian' | 'kill-agent'>,
    process: SimProcess,
    hit: string,
    ms: number,
  ): void {
    this.#recorder.arm(fault, [hit], ms);
    process.whenDead(() => this.#recorder.count(fault.kind));
    if (fault.frames === undefined) return process.kill();
    process.killAfter(fault.frames);
    this.#fused.add(process);
  }

  #killReaper(fault: FaultOf<'kill-reaper'>): void {
    const process = this.#world.node(fault.node).reaper?.process;
    if (process === undefined || process.isDead) return;
    this.#recorder.begin(fault, [`r ${fault.node}`], 100);
    process.kill();
  }

  #killExecutor(fault: FaultOf<'kill-executor'>): void {
    if (this.#world.node(fault.node).killExecutor(fault.which)) this.#recorder.begin(fault, [`x ${fault.node}`], 0);
  }

  #loseCoordinator(fault: FaultOf<'lose-coordinator'>): void {
    const { home, nodes } = this.#world;
    if (!home.up) return;
    const { before, after } = fault.held ?? { before: 0, after: 0 };
    const hits = ['c', 'g', ...nodes.map(({ id }) => `net ${id}`)];
    this.#recorder.begin(fault, hits, before + Math.max(after, fault.down));
    if (fault.held !== undefined) this.#world.after(before + after, this.#network.held(home.name));
    this.#world.after(before, () => {
      if (this.#recorder.over) return;
      home.lose();
      this.#world.after(fault.down, () => this.#startCoordinator());
    });
  }

  #loseNode(fault: FaultOf<'lose-node'>): void {
    const node = this.#world.node(fault.node);
    if (!node.isUp) return;
    this.#recorder.begin(fault, [fault.node], fault.down);
    node.lose();
    this.#world.after(fault.down, () => this.#startNode(fault.node));
  }

  #startNode(id: string): void {
    const node = this.#world.node(id);
    if (node.isUp) return;
    node.machine.boot();
    this.#world.network.booted(id);
    void node.start();
  }

  /** Called after healing, which has restarted the coordinator if necessary. It ends like the run. */
  #startCoordinator(): void {
    const { coordinator, home } = this.#world;
    if (this.#healed || (coordinator !== undefined && !coordinator.process.isDead)) return;
    home.boot();
    this.#world.network.booted(home.name);
    this.#world.startCoordinator();
  }

  #startRival(): void {
    const { rival } = this.#world;
    if (!this.#healed && rival?.process.isDead === true) this.#world.startRival();
  }

  #stop(
    fault: Fault & { readonly ms: number },
    process: SimProcess | undefined,
    hit: string,
    first: Phase = 'timers',
  ): void {
    if (process?.state !== 'running') return;
    process.stop();
    this.#recorder.last(fault, [hit], () => process.continue(first));
  }

  #stopMachine(fault: FaultOf<'stop-coordinator-machine'>): void {
    const running = [...this.#world.home.processes].filter(({ state }) => state === 'running');
    if (running.length === 0) return;
    for (const process of running) process.stop();
    this.#recorder.last(fault, ['c', 'g'], () => running.forEach((process) => process.continue()));
  }

  /** No rule becomes less strict because of this fault. */
  #jump(fault: FaultOf<'jump-wall-clock'>): void {
    this.#world.machine(fault.machine).wallAhead += fault.by;
    this.#recorder.begin(fault, [], 0);
  }

  /** No rule becomes less strict because of this fault. The history contains the reason for its effects. */
  #operate(fault: FaultOf<'operate'>): void {
    this.#recorder.begin(fault, [], 0);
    this.#world.operate(fault.node, fault.role, fault.which, () => this.#recorder.over);
  }

  #stallWhenDown(fault: FaultOf<'stall-when-down'>): void {
    const { coordinator } = this.#world;
    if (coordinator === undefined || coordinator.process.isDead) return;
    coordinator.onceDown(undefined, () => {
      if (!this.#recorder.over) this.#stop(fault, coordinator.process, 'c', fault.first);
    });
  }

  /** No rule becomes less strict because of this fault: other requests must not notice it. */
  #reload(fault: FaultOf<'reload'>): void {
    const node = this.#world.node(fault.node);
    if (node.process?.state !== 'running') return;
    this.#recorder.begin(fault, [], 0);
    node.reload();
    this.#world.after(heard, () => {
      if (this.#recorder.over) return; // Its handle may be closed.
      const info = this.#world.coordinator?.cluster.nodes().find(({ name }) => name === node.id);
      const known = info?.state === 'up' ? info.jobs.includes('seasonal') : undefined;
      this.#recorder.note('jobs-known', { node: node.id, has: node.runs('seasonal'), known });
    });
  }

  /** Drains and closes the node, like its command does. It is restarted afterwards. */
  #drain(fault: FaultOf<'drain'>): void {
    const node = this.#world.node(fault.node);
    const { agent, process } = node;
    if (agent === undefined || process?.state !== 'running') return;
    this.#recorder.begin(fault, [fault.node], fault.ms + 2_000);
    void agent.drain(fault.ms).then(async () => {
      await agent.close('the node closes');
      process.clock.soon(() => node.killAgent());
    });
    process.whenDead(() => this.#world.after(restart, () => this.#startNode(fault.node)));
  }
}
