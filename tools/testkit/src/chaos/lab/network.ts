// Applies network faults between two named parties of a chaos lab, through the proxies in front of its nodes.
import type { LinkFault } from '../proxy/link-fault.ts';
import type { Proxy } from '../proxy/proxy.ts';
import type { Wire } from '../proxy/wire.ts';

/** The parties of a network fault: a node by its name, the coordinator, its guardian. */
export type Party = string;

/** The proxies of a lab as one network between named parties. */
export class LabNetwork {
  readonly #proxies: ReadonlyMap<string, Proxy>;

  constructor(proxies: ReadonlyMap<string, Proxy>) {
    this.#proxies = proxies;
  }

  /** Holds all data between two parties, also on later connections. Returns a function that heals this. */
  partition(a: Party, b: Party): () => void {
    return this.fault(a, b, { kind: 'hold' });
  }

  /** Applies a fault to all connections between two parties. Returns a function that removes it. */
  fault(a: Party, b: Party, fault: LinkFault): () => void {
    const heals = [
      [a, b],
      [b, a],
    ].flatMap(([from = '', to = '']) => {
      const proxy = this.#proxies.get(to);
      return proxy === undefined ? [] : [proxy.fault(fault, (wire) => isFrom(wire, from))];
    });
    return () => {
      for (const heal of heals) heal();
    };
  }

  heal(): void {
    for (const proxy of this.#proxies.values()) proxy.heal();
  }
}

/** A coordinator and its guardian have the same name, but different roles. */
function isFrom({ role, from }: Wire, party: Party): boolean {
  return role === 'peer' ? from === party : role === party;
}
