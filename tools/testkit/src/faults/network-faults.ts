import type { Flow } from '../network/flow.ts';
import type { Path } from '../network/path.ts';
import { Random } from '../simulation/random.ts';
import type { World } from '../simulation/world.ts';
import type { FaultOf } from './fault.ts';
import type { FaultRecorder } from './fault-recorder.ts';

/** Injects the simulation's network faults: resets, holds, slows or cuts connections and the paths below them. */
export class NetworkFaults {
  readonly #world: World;
  readonly #recorder: FaultRecorder;

  constructor(world: World, recorder: FaultRecorder) {
    this.#world = world;
    this.#recorder = recorder;
  }

  /** Disturbs one of the current connections, if there is any. */
  hurt(fault: FaultOf<'reset' | 'half-open' | 'hold'>): void {
    const all = [...this.#world.network.connections];
    const connection = all[fault.which % Math.max(1, all.length)];
    if (connection === undefined) return;
    const hits = [`net ${connection.far.process.machine.name}`];
    if (fault.kind === 'half-open') {
      this.#recorder.begin(fault, hits, 20_000);
      connection.vanish(fault.told);
      return;
    }
    const { flow } = connection[fault.direction];
    if (fault.kind === 'reset') {
      return flow.cutAfter(fault.bytes, () => {
        if (!this.#recorder.over) this.#recorder.begin(fault, hits, 2_000);
        return !this.#recorder.over;
      });
    }
    flow.hold();
    this.#recorder.last(fault, hits, () => flow.release());
  }

  slow(fault: FaultOf<'slow'>): void {
    const { latency, bandwidth, node } = fault;
    const slowness = { latency, bandwidth };
    const paths = this.between(node);
    for (const path of paths) path.slow(slowness);
    this.#recorder.last(fault, [`net ${node}`], () => paths.forEach((path) => path.unslow(slowness)));
  }

  cut(fault: FaultOf<'clog' | 'partition'>): void {
    const [to, from] = this.between(fault.node);
    const paths = fault.kind === 'partition' ? [to, from] : [fault.direction === 'to' ? to : from];
    this.#recorder.last(fault, [`net ${fault.node}`], this.clogged(paths));
  }

  cutOff(fault: FaultOf<'cut-off'>): void {
    const { network, coordinator, home } = this.#world;
    if (coordinator === undefined || coordinator.process.isDead) return;
    const cut = (who: string): (() => void) =>
      network.cutOff(({ machine, name }, to) => machine === home && to === fault.node && name.includes(`/${who} `));
    const inTurn = fault.who === 'in turn';
    let heal = cut(fault.who === 'guardian' ? 'guardian' : 'coordinator');
    const swap = inTurn ? coordinator.onceDown(fault.node, () => (heal(), (heal = cut('guardian')))) : undefined;
    this.#recorder.last(fault, [`net ${fault.node}`], () => {
      swap?.();
      heal();
    });
  }

  /** Stops links one after the other, and heals them in another order. */
  swizzle(fault: FaultOf<'swizzle'>): void {
    const random = new Random(`swizzle ${fault.which}`);
    const ids = random.shuffled(this.#world.nodes.map(({ id }) => id));
    const some = ids.slice(0, 1 + random.int(ids.length));
    const hits = some.map((id) => `net ${id}`);
    this.#recorder.begin(fault, hits, 2 * fault.ms);
    for (const id of some) {
      const paths = this.between(id).slice(0, random.chance(0.6) ? 2 : 1);
      const stop = random.between(0, fault.ms);
      const heal = fault.ms + random.between(0, fault.ms);
      this.#world.after(stop, () => {
        if (!this.#recorder.over) this.#world.after(heal - stop, this.#recorder.until(this.clogged(paths)));
      });
    }
  }

  /** Holds everything that a machine sends. Returns a function that releases it. */
  held(machine: string): () => void {
    const flows: Flow[] = [...this.#world.network.connections].map(({ near }) => near.flow);
    const some = flows.filter(({ from }) => from === machine);
    for (const flow of some) flow.hold();
    return () => some.forEach((flow) => flow.release());
  }

  /** The paths from the coordinator's machine to the node, and back. */
  between(id: string): readonly [to: Path, from: Path] {
    const { network, home } = this.#world;
    return [network.path(home.name, id), network.path(id, home.name)];
  }

  /** Clogs paths. Returns a function that frees them. */
  clogged(paths: readonly Path[]): () => void {
    for (const path of paths) path.clog();
    return () => paths.forEach((path) => path.unclog());
  }
}
