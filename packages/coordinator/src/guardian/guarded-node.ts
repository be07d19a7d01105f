import type { GuardianSupervisor } from './guardian-supervisor.ts';

/** A node's handle on the guardian: forwards calls to `GuardianSupervisor` under the name that it has for this node. */
export class GuardedNode {
  readonly #guardian: GuardianSupervisor;
  #name: string;
  /** The bound of the last session, in ms. */
  #bound = 0;

  constructor(guardian: GuardianSupervisor, addresses: readonly string[]) {
    this.#guardian = guardian;
    this.#name = guardian.nameFor(addresses[0] ?? '');
    guardian.prepare(this.#name, addresses);
  }

  /** Resolves when the guardian is linked to the node with this id. */
  guard(id: string, addresses: readonly string[]): Promise<void> {
    return this.#guardian.guard(this.#name, id, addresses);
  }

  readdress(addresses: readonly string[]): void {
    this.#guardian.readdress(this.#name, addresses);
  }

  /** The guardian renews the session from now on. See `GuardianSupervisor.vouch`. */
  vouch(session: number, bound: number): void {
    this.#bound = bound;
    this.#guardian.vouch(this.#name, session, bound);
  }

  giveUp(session: number): Promise<number> {
    return this.#guardian.giveUp(this.#name, session);
  }

  /** The guardian keeps the node until no job of ours can run there. */
  forget(): void {
    this.#guardian.forget(this.#name, this.#bound);
  }

  /** Another node has the address now. */
  replace(address: string): void {
    this.forget();
    this.#name = this.#guardian.nameFor(address);
  }
}
