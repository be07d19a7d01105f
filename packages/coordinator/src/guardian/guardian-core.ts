// The guardian's decisions, as a pure state machine. Its inputs are the coordinator's lines (`told`), the events of
// links to nodes (`linked`, `heard`) and `tick`. `Guardian` performs its effects.
//
// While the coordinator sends heartbeats, the guardian renews each session's lease by echoing the node's timestamps.
// When the coordinator dies, stalls or closes, it sends `fence` to all nodes, which kill the incarnation's jobs. It
// exits when all have confirmed that, or their leases have expired.
import type { Constants, Message } from '@muster/rexi';
import { surelyDeadAfter } from '@muster/rexi';
import type { FromGuardian, ToGuardian } from './pipe.ts';

/** Actions for the guardian's shell. */
export type GuardianEffect =
  /** `node` is empty until the node is known. Both may change while it is dialled, so each dial asks `targetOf`. */
  | { readonly do: 'dial'; readonly address: string; readonly node: string; readonly addresses: readonly string[] }
  /** Another node than the expected one answered: end the link, and dial again. */
  | { readonly do: 'hang-up'; readonly address: string }
  /** No job of this coordinator can run there any more, so the link ends. */
  | { readonly do: 'drop'; readonly address: string }
  | { readonly do: 'send'; readonly address: string; readonly message: Message }
  | { readonly do: 'say'; readonly message: FromGuardian }
  /** 0: every node has answered. 3: at least one node did not, but its leases have expired. */
  | { readonly do: 'exit'; readonly code: 0 | 3 };

/** Where a node is, and which id it must have. Undefined: any. */
export interface DialTarget {
  readonly id: string | undefined;
  readonly addresses: readonly string[];
  /** Whether jobs may run there, which nobody could end without a link. */
  readonly isNeeded: boolean;
}

interface Node {
  readonly address: string;
  /** Undefined: the coordinator has not reached the node, so nothing of it can run there. */
  id: string | undefined;
  /** The id of the node at the other end of the link. */
  linkedTo: string;
  /** Whether the shell dials it or has a link. */
  isDialled: boolean;
  /** The addresses to dial in turn. */
  addresses: readonly string[];
  linked: boolean;
  /** Whether the coordinator waits for the link. */
  isAwaited: boolean;
  /** The session that the guardian renews. */
  session: number | undefined;
  /** The newest echoed timestamp of that session. */
  lastEchoed: number;
  /** When the last renewal was sent, on the guardian's clock. */
  renewedAt: number;
  /** The node's own lease ends its jobs this long after the last renewal, in ms. */
  bound: number;
  fenced: boolean;
  /** Since when the coordinator no longer uses it. Undefined: it does. */
  forgottenAt: number | undefined;
  /** Whether the node has ended with all its jobs, and no new process was linked since. */
  gone: boolean;
}

/** Why the guardian fences. */
type Fencing = { readonly since: number; readonly why: 'death' | 'stall' | 'release' };

/**
 * Decides what a guardian does. It renews the leases while its coordinator lives, or stalls for at most
 * `constants.vouch` ms. After that, it fences the incarnation at every node and exits.
 */
export class GuardianCore {
  readonly #constants: Constants;
  readonly #number: number;
  readonly #nodes: Map<string, Node> = new Map();
  /** Nodes that only this guardian still remembers. */
  readonly #forgotten: Set<Node> = new Set();
  #lastSignAt: number;
  #lastTickAt: number;
  #fencing: Fencing | undefined;

  constructor(constants: Constants, number: number, now: number) {
    this.#constants = constants;
    this.#number = number;
    this.#lastSignAt = this.#lastTickAt = now;
  }

  /** Handles a line from the coordinator. Each line counts as a heartbeat. */
  told(message: ToGuardian, now: number): GuardianEffect[] {
    this.#lastSignAt = now;
    // Also while it fences, so that the coordinator does not consider it stopped.
    if (message.do === 'beat') return [{ do: 'say', message: { is: 'alive' } }];
    if (this.#fencing !== undefined) return [];
    switch (message.do) {
      case 'node':
        return this.#addNode(message, now);
      case 'block':
        return [{ do: 'say', message: { is: 'registered', to: message.to } }];
      case 'session':
        return this.#vouch(message, now);
      case 'end':
        return this.#end(message.address, message.session);
      case 'forget':
        return this.#forget(message, now);
      case 'release':
        return this.#fence('release', now);
      default:
        return [];
    }
  }

  /** The pipe has ended, so the coordinator is dead. */
  pipeEnded(now: number): GuardianEffect[] {
    return this.#fencing === undefined ? this.#fence('death', now) : [];
  }

  linked(address: string, id: string): GuardianEffect[] {
    const node = this.#nodes.get(address);
    if (node === undefined) return [];
    if (node.id !== undefined && node.id !== id) return [{ do: 'hang-up', address }];
    node.linked = true;
    node.linkedTo = id;
    node.gone = false;
    const effects: GuardianEffect[] = [{ do: 'send', address, message: { type: 'guard', number: this.#number } }];
    if (this.#fencing !== undefined) return [...effects, { do: 'send', address, message: { type: 'fence' } }];
    if (node.isAwaited) effects.push({ do: 'say', message: { is: 'linked', address } });
    node.isAwaited = false;
    return effects;
  }

  /** The link has ended or could not be opened. The shell dials again after its backoff. */
  unlinked(address: string): void {
    const node = this.#nodes.get(address);
    if (node !== undefined) node.linked = false;
  }

  /** The node closed the link because it exits, and nothing runs there any more. */
  nodeGone(address: string, now: number): GuardianEffect[] {
    const node = this.#nodes.get(address);
    if (node === undefined) return [];
    node.gone = true;
    if (this.#fencing !== undefined) return this.#exitIfDone(now);
    return this.#forgotten.has(node) ? this.#drop(node) : [];
  }

  /** Whether a link to the node is useful. */
  wants(address: string): boolean {
    const node = this.#nodes.get(address);
    if (node === undefined || node.fenced) return false;
    return this.#fencing === undefined || (!node.gone && node.id !== undefined);
  }

  /** A link has ended or could not be opened. Returns whether the node must be dialled again. */
  redials(address: string): boolean {
    const node = this.#nodes.get(address);
    if (node === undefined) return false;
    return (node.isDialled = this.wants(address) && node.id !== undefined);
  }

  /** The node's current addresses, and its id. */
  targetOf(address: string): DialTarget {
    const { id, addresses = [address], session }: Partial<Node> = this.#nodes.get(address) ?? {};
    return { id, addresses, isNeeded: session !== undefined };
  }

  /**
   * The node closed the link because another link of this guardian replaced it: one process at two addresses. The other
   * link covers all its jobs.
   */
  replaced(address: string): GuardianEffect[] {
    const node = this.#nodes.get(address);
    return node !== undefined && this.#forgotten.has(node) ? this.#drop(node) : [];
  }

  heard(address: string, message: Message, now: number): GuardianEffect[] {
    const node = this.#nodes.get(address);
    if (node === undefined) return [];
    if (message.type === 'heartbeat') return this.#renew(node, message.stamp, now);
    if (message.type === 'fenced' && message.left.length === 0) {
      node.fenced = true;
      return this.#exitIfDone(now);
    }
    // Some jobs took longer than `constants.kill` to die. The node is asked again until they are gone.
    if (message.type === 'fenced') return [{ do: 'send', address, message: { type: 'fence' } }];
    return [];
  }

  /** Called at each heartbeat interval. */
  tick(now: number): GuardianEffect[] {
    const late = now - this.#lastTickAt > 2 * this.#constants.heartbeat;
    this.#lastTickAt = now;
    if (this.#fencing !== undefined) return this.#exitIfDone(now);
    // After a stop of the guardian itself, heartbeats may wait in its pipe. It decides at the next tick.
    if (late || now - this.#lastSignAt <= this.#constants.vouch) return this.#dropDead(now);
    return this.#fence('stall', now);
  }

  #addNode({ address, node: id, addresses }: Extract<ToGuardian, { do: 'node' }>, now: number): GuardianEffect[] {
    const known = this.#nodes.get(address);
    if (known !== undefined) {
      known.addresses = addresses ?? [address];
      return id === undefined ? [] : this.#identify(known, id);
    }
    const node: Node = {
      address,
      id,
      linkedTo: '',
      isDialled: true,
      addresses: addresses ?? [address],
      linked: false,
      isAwaited: id !== undefined,
      session: undefined,
      lastEchoed: 0,
      renewedAt: now,
      bound: surelyDeadAfter(this.#constants),
      fenced: false,
      forgottenAt: undefined,
      gone: false,
    };
    this.#nodes.set(address, node);
    return [dialOf(node)];
  }

  /** The coordinator has reached the node and waits for the guardian. */
  #identify(node: Node, id: string): GuardianEffect[] {
    const { address } = node;
    node.id = id;
    if (node.linked && node.linkedTo === id) return [{ do: 'say', message: { is: 'linked', address } }];
    node.isAwaited = true;
    if (node.linked) return [{ do: 'hang-up', address }];
    if (node.isDialled) return [];
    node.isDialled = true;
    return [dialOf(node)];
  }

  #forget({ address, bound }: Extract<ToGuardian, { do: 'forget' }>, now: number): GuardianEffect[] {
    const node = this.#nodes.get(address);
    if (node === undefined) return [{ do: 'say', message: { is: 'forgotten', address } }];
    node.bound = Math.max(node.bound, bound);
    node.forgottenAt = now;
    this.#forgotten.add(node);
    return [];
  }

  /** Drops forgotten nodes whose leases must have expired, whoever renewed them last. */
  #dropDead(now: number): GuardianEffect[] {
    const isDead = ({ session, renewedAt, forgottenAt = now, bound }: Node): boolean =>
      session === undefined && now - Math.max(renewedAt, forgottenAt) > bound;
    return [...this.#forgotten].filter(isDead).flatMap((node) => this.#drop(node));
  }

  #drop(node: Node): GuardianEffect[] {
    const { address } = node;
    this.#forgotten.delete(node);
    this.#nodes.delete(address);
    return [
      { do: 'drop', address },
      { do: 'say', message: { is: 'forgotten', address } },
    ];
  }

  #vouch({ address, session, bound }: Extract<ToGuardian, { do: 'session' }>, now: number): GuardianEffect[] {
    const node = this.#nodes.get(address);
    if (node === undefined) return [];
    node.session = session;
    node.bound = Math.max(node.bound, bound);
    node.lastEchoed = 0;
    node.renewedAt = now;
    node.gone = false;
    return [];
  }

  /** The guardian answers even if the node cannot be reached, because only the end of the renewals matters. */
  #end(address: string, session: number): GuardianEffect[] {
    const node = this.#nodes.get(address);
    const stamp = node?.session === session ? node.lastEchoed : 0;
    if (node?.session === session) node.session = undefined;
    const effects: GuardianEffect[] = [{ do: 'say', message: { is: 'ended', address, session, stamp } }];
    if (node?.linked === true) effects.unshift({ do: 'send', address, message: { type: 'end', session } });
    return effects;
  }

  #renew(node: Node, stamp: number, now: number): GuardianEffect[] {
    const vouches = this.#fencing === undefined && now - this.#lastSignAt <= this.#constants.vouch;
    if (!vouches || node.session === undefined) return [];
    node.lastEchoed = Math.max(node.lastEchoed, stamp);
    node.renewedAt = now;
    return [{ do: 'send', address: node.address, message: { type: 'renew', session: node.session, stamp } }];
  }

  #fence(why: Fencing['why'], now: number): GuardianEffect[] {
    this.#fencing = { since: now, why };
    const effects: GuardianEffect[] = [];
    // This is sent first. The coordinator reads the pipe to the end before it starts another guardian for this
    // incarnation.
    if (why === 'stall')
      effects.push({ do: 'say', message: { is: 'fencing', why: 'the coordinator gave no sign of life' } });
    for (const { address, linked, id } of this.#nodes.values()) {
      if (linked && id !== undefined) effects.push({ do: 'send', address, message: { type: 'fence' } });
    }
    return [...effects, ...this.#exitIfDone(now)];
  }

  /** Exits when every node has answered or its leases have expired. */
  #exitIfDone(now: number): GuardianEffect[] {
    const since = this.#fencing?.since ?? now;
    const expired = (node: Node): boolean => now - Math.max(since, node.renewedAt) > node.bound;
    let code: 0 | 3 = 0;
    for (const node of this.#nodes.values()) {
      if (node.fenced || node.gone || node.id === undefined) continue;
      if (!expired(node)) return [];
      code = 3;
    }
    return [{ do: 'exit', code }];
  }
}

function dialOf({ address, id: node = '', addresses }: Node): GuardianEffect {
  return { do: 'dial', address, node, addresses };
}
