import type { ClusterNode } from '../session/node.ts';

/** The jobs that were cast for one job, however indirectly, until each is surely dead. Messages to actors are none of them. */
export class Kin {
  readonly #grace: number;
  /** How many may still run at each node. */
  readonly #open: Map<ClusterNode, number> = new Map();
  #emptied: (() => void) | undefined;

  /** The kin of running jobs that may ask for more, by their node and counter. */
  static readonly #members: WeakMap<ClusterNode, Map<number, Kin>> = new WeakMap();

  /** `grace`: how long a cancelled job has to end by itself. */
  constructor(grace: number) {
    this.#grace = grace;
  }

  /** Undefined: nobody waits for the descendants of this running job. */
  static of(node: ClusterNode, counter: number): Kin | undefined {
    const handler: object | undefined = node.session.casts.get(counter);
    return handler instanceof Ancestor ? handler.kin() : Kin.#members.get(node)?.get(counter);
  }

  get nodes(): ClusterNode[] {
    return [...this.#open.keys()];
  }

  add(node: ClusterNode, counters: readonly number[]): void {
    const members = Kin.#members.get(node) ?? new Map<number, Kin>();
    Kin.#members.set(node, members);
    this.#count(node, counters.length);
    for (const counter of counters) {
      members.set(counter, this);
      void node.session.whenSurelyDead(counter, this.#grace).then(() => {
        members.delete(counter);
        this.#count(node, -1);
      });
    }
  }

  /** For one caller, after the ancestor has ended. */
  async whenDead(): Promise<void> {
    if (this.#open.size > 0) await new Promise<void>((resolve) => (this.#emptied = resolve));
  }

  #count(node: ClusterNode, by: number): void {
    const open = (this.#open.get(node) ?? 0) + by;
    if (open > 0) this.#open.set(node, open);
    else this.#open.delete(node);
    if (this.#open.size === 0) this.#emptied?.();
  }
}

/** The handler of a cast whose descendants are followed. */
export abstract class Ancestor {
  /** Called when the job asks for something. */
  abstract kin(): Kin;
}
