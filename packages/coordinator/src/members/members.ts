// The nodes of one coordinator incarnation. `Members` creates and removes connections as `MemberList` decides, indexes
// them by id, address and state, and handles a node that answers at another address.
import type { Clock, Timer } from '@muster/base';
import type { Constants, Link } from '@muster/rexi';
import { surelyDeadAfter } from '@muster/rexi';
import type { KnownNodes } from '../placement/candidates.ts';
import type { ClusterNode, NodeOptions } from '../session/node.ts';
import { duplicateNode } from '../session/trouble.ts';
import { JobCatalog } from './job-catalog.ts';
import type { Member, MemberEffect, NodeList, MemberActivity } from './member-list.ts';
import { MemberList } from './member-list.ts';

/** The events of a node for the coordinator's members. */
export type MemberHooks = Required<
  Pick<NodeOptions, 'admit' | 'jobsChanged' | 'renamed' | 'changed' | 'troubled' | 'progressed'>
>;

export interface MembersOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** Whether lists come from a source, so that nodes can be added and removed. */
  readonly isDynamic: boolean;
  /** Creates the connection to the node at these addresses. */
  readonly connect: (addresses: readonly string[], hooks: MemberHooks) => ClusterNode;
  readonly changed: (node: ClusterNode) => void;
  readonly troubled: (node: ClusterNode) => void;
  readonly jobsChanged?: ((node: ClusterNode) => void) | undefined;
  /** A list has changed what the coordinator knows. Default: nobody is told. */
  readonly listed?: (change: 'added' | 'moved' | 'removed') => void;
  /** Whether the node stores objects for this coordinator. Only called for a missing node without jobs. */
  readonly keepsObjects: (node: ClusterNode) => Promise<boolean>;
}

/** The effects that change which nodes there are. */
const changes: Readonly<Partial<Record<MemberEffect['do'], 'added' | 'moved' | 'removed'>>> = {
  add: 'added',
  readdress: 'moved',
  forget: 'removed',
};

/** Interval between two checks of missing nodes in ms. */
const interval = 1_000;

/** The nodes of one incarnation of a coordinator. Finding a node takes the same time in clusters of any size. */
export class Members implements KnownNodes {
  readonly jobs: JobCatalog = new JobCatalog();
  readonly #options: MembersOptions;
  readonly #hooks: MemberHooks;
  readonly #list: MemberList = new MemberList();
  readonly #nodes: Map<Member, ClusterNode> = new Map();
  readonly #members: Map<ClusterNode, Member> = new Map();
  readonly #byId: Map<string, ClusterNode> = new Map();
  readonly #byAddress: Map<string, ClusterNode> = new Map();
  readonly #byIncarnation: Map<string, ClusterNode> = new Map();
  readonly #up: Set<ClusterNode> = new Set();
  readonly #unreachable: Set<ClusterNode> = new Set();
  readonly #resting: Set<ClusterNode> = new Set();
  /** Forgotten nodes that may still run a job. */
  readonly #forgotten: Set<ClusterNode> = new Set();
  /** Missing nodes without jobs, and whether they store objects. */
  readonly #keeping: Map<ClusterNode, boolean> = new Map();
  #all: readonly ClusterNode[] | undefined;
  /** Changes whenever a node was added or removed, or has become reachable. */
  version = 0;
  /** When a node last came closer to being up. -Infinity: never. */
  progressAt: number = -Infinity;
  #next: Timer | undefined;

  constructor(options: MembersOptions) {
    this.#options = options;
    this.#hooks = {
      admit: (node, link) => this.#admit(node, link),
      jobsChanged: (node, before) => {
        this.version += 1;
        this.jobs.changed(before.values(), node.jobs.values());
        options.jobsChanged?.(node);
      },
      renamed: (node) => this.#removeNames(node),
      changed: (node) => this.#updateState(node, options.changed),
      troubled: (node) => this.#updateState(node, options.troubled),
      progressed: () => (this.progressAt = options.clock.now()),
    };
  }

  /** All nodes in the order in which they were added. */
  get all(): readonly ClusterNode[] {
    return (this.#all ??= [...this.#nodes.values()]);
  }

  get addresses(): NodeList {
    return this.#list.members.map(({ addresses }) => addresses);
  }

  /**
   * The time for the minimum age of nodes with actors. Infinity for a fixed list, because all coordinators have the
   * same one.
   */
  get now(): number {
    return this.#options.isDynamic ? this.#options.clock.now() : Infinity;
  }

  /** Number of reachable nodes. `hopeful` also counts those that may soon be. */
  get up(): number {
    return this.#up.size;
  }

  get hopeful(): number {
    return this.#nodes.size - this.#unreachable.size;
  }

  /** Number of nodes that have no session because nobody needs one. */
  get resting(): number {
    return this.#resting.size;
  }

  /** Whether there is a node without a known ID. */
  get hasUnnamed(): boolean {
    return this.#byId.size < this.#nodes.size;
  }

  /** The nodes that may still run jobs of this coordinator, including forgotten ones. */
  get remembered(): Iterable<ClusterNode> {
    return [...this.all, ...this.#forgotten];
  }

  /** Finds a node by its ID, or by its address while its ID is unknown. */
  find(name: string): ClusterNode | undefined {
    return this.#byId.get(name) ?? this.#byAddress.get(name);
  }

  /** Dials nodes that are resting, at most this number. */
  wake(count: number = Infinity): void {
    let left = count;
    for (const node of this.#resting) {
      if (left <= 0) return;
      left -= 1;
      node.wake();
    }
  }

  /** A complete list has arrived. */
  take(list: NodeList): void {
    this.#perform(this.#list.take(list, this.#options.clock.now()));
  }

  /** The source has failed. Until it works again, no node is forgotten. */
  failed(): void {
    this.#perform(this.#list.failed());
  }

  /** No more nodes are added or removed. */
  stop(): void {
    this.#next?.cancel();
  }

  #perform(effects: readonly MemberEffect[]): void {
    for (const effect of effects) {
      const node = this.#nodes.get(effect.member);
      const change = changes[effect.do];
      if (change !== undefined) this.#options.listed?.(change);
      if (effect.do === 'add') this.#add(effect.member);
      else if (effect.do === 'readdress') this.#readdressed(effect.member, node);
      else if (effect.do === 'retire') node?.retire();
      else if (effect.do === 'restore') this.#restore(node);
      else if (node !== undefined) this.#forget(effect.member, node);
    }
    for (const [member, node] of this.#nodes) node.isListed = member.isListed;
    if (this.#list.hasAbsent) this.#next ??= this.#options.clock.after(interval, () => this.#check());
  }

  #check(): void {
    this.#next = undefined;
    this.#perform(this.#list.check(this.#options.clock.now(), (member) => this.#activityOf(member)));
  }

  #activityOf(member: Member): MemberActivity {
    const node = this.#nodes.get(member);
    if (node === undefined || node.hasLeft) return 'left';
    if (!node.session.isOpen) return 'down';
    if (node.load > 0) this.#keeping.delete(node);
    else if (this.#keeping.get(node) === false) return 'idle';
    else this.#askForObjects(node);
    return 'busy';
  }

  /** Stored objects may be read until the last one is dropped. */
  #askForObjects(node: ClusterNode): void {
    if (node.state !== 'draining') return; // It may still get jobs, which create objects.
    const keep = (keeps: boolean): void => void this.#keeping.set(node, keeps || node.load > 0);
    this.#options.keepsObjects(node).then(keep, () => keep(true));
  }

  #restore(node: ClusterNode | undefined): void {
    if (node === undefined) return;
    this.#keeping.delete(node);
    node.restore();
  }

  #add(member: Member): void {
    const node = this.#options.connect(member.addresses, this.#hooks);
    this.#nodes.set(member, node);
    this.#members.set(node, member);
    for (const address of member.addresses) this.#byAddress.set(address, node);
    this.#all = undefined;
    this.version += 1;
  }

  #readdressed(member: Member, node: ClusterNode | undefined): void {
    if (node === undefined) return;
    this.#unindex(node);
    node.readdress(member.addresses);
    for (const address of member.addresses) this.#byAddress.set(address, node);
  }

  #forget(member: Member, node: ClusterNode): void {
    const { clock, constants } = this.#options;
    this.#remove(member, node);
    node.leave();
    this.#forgotten.add(node);
    clock.after(surelyDeadAfter(constants), () => this.#forgotten.delete(node));
  }

  #remove(member: Member, node: ClusterNode): void {
    this.#nodes.delete(member);
    this.#members.delete(node);
    this.#up.delete(node);
    this.#unreachable.delete(node);
    this.#resting.delete(node);
    this.#keeping.delete(node);
    this.jobs.changed(node.jobs.values(), []);
    this.#removeNames(node);
    this.#unindex(node);
    this.#all = undefined;
    this.version += 1;
  }

  #removeNames(node: ClusterNode): void {
    const { id = '', incarnation = '' } = node;
    if (this.#byId.get(id) === node) this.#byId.delete(id);
    if (this.#byIncarnation.get(incarnation) === node) this.#byIncarnation.delete(incarnation);
  }

  #unindex(node: ClusterNode): void {
    for (const address of node.addresses) if (this.#byAddress.get(address) === node) this.#byAddress.delete(address);
  }

  #updateState(node: ClusterNode, tell: (node: ClusterNode) => void): void {
    this.version += 1;
    if (this.#members.has(node)) {
      if (node.state === 'up') this.#up.add(node);
      else this.#up.delete(node);
      if (node.mayBeUp) this.#unreachable.delete(node);
      else this.#unreachable.add(node);
      if (node.state === 'resting') this.#resting.add(node);
      else this.#resting.delete(node);
    }
    tell(node);
  }

  /**
   * The node has proved its id. If a missing or unlinked member has this id, that member has moved here. If both answer, the second one is
   * excluded. A fixed list keeps its addresses, and the other one is still dialled, because any node may start there.
   */
  #admit(node: ClusterNode, link: Link): boolean {
    const { peer } = link;
    const { isDynamic } = this.#options;
    const other = this.#byId.get(peer.id) ?? this.#byIncarnation.get(peer.incarnation);
    if (other !== undefined && other !== node) {
      const isSame = other.id === peer.id;
      if (isDynamic && isSame && (!other.isListed || !other.session.isLinked)) {
        this.#move(other, node, link);
        return false;
      }
      if (!isDynamic && isSame && !other.session.isLinked && other.incarnation !== peer.incarnation) other.vacate();
      else this.#leaveOut(node, link, other);
    }
    if (node.incarnation !== undefined) this.#byIncarnation.delete(node.incarnation);
    this.#byId.set(peer.id, node);
    this.#byIncarnation.set(peer.incarnation, node);
    return true;
  }

  /** @throws ClusterError `bad_options`, because the node is another member, or has its id */
  #leaveOut(node: ClusterNode, link: Link, other: ClusterNode): void {
    const error = duplicateNode(node.address, link.peer, [other]);
    if (error === undefined) return;
    link.abort(error.text);
    throw error;
  }

  /** Moves a known node to the address at which it was found. It keeps its position, its speed and its circuit. */
  #move(node: ClusterNode, found: ClusterNode, link: Link): void {
    const [member, other] = [this.#members.get(node), this.#members.get(found)];
    if (member === undefined || other === undefined) return link.abort('the node was forgotten');
    this.#remove(other, found);
    found.close('the node is known under another address');
    this.#list.merge(member, other);
    node.isListed = true;
    this.#restore(node);
    this.#unindex(node);
    for (const address of member.addresses) this.#byAddress.set(address, node);
    void node.moveTo(member.addresses, link);
  }
}
