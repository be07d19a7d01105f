// Decides how many calls of a `map` are in flight if the user gives no `concurrency`.
import { mapCallsPerNode } from '@muster/rexi';
import type { MapOptions } from '../contract/options.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { ClusterNode } from '../session/node.ts';

const maxCalls = 1_024;

/** In ms: calls are measured for a `period`, and are short if each slot has ended one every `short` on average. */
const judged = { period: 100, short: 10 };

/**
 * Short calls are sent at this multiple of the number that may run. That leaves a quarter of a default lane to others.
 */
const ahead = 3;

let maps = 0;

/**
 * Sizes the window of one map. Short calls are prefetched, with a mark by which nodes limit how many of them run. Calls
 * with a timeout are never prefetched, since it would expire in the node's queue; long ones are sent only when a node
 * has a free slot.
 */
export class MapWindow {
  readonly #id: number = (maps = (maps + 1) % 2 ** 32);
  readonly #coordinator: Coordinator;
  readonly #job: string;
  readonly #options: MapOptions;
  readonly #isTimed: boolean;
  readonly #goesAnywhere: boolean;
  /** The calls without a mark that are under way, by node. */
  readonly #unmarked: Map<string, number> = new Map();
  #period: { readonly since: number; ended: number } | undefined;
  #areShort = false;
  /** The `ofMap` of the next call. */
  mark: number | undefined;

  constructor(coordinator: Coordinator, job: string, options: MapOptions) {
    const { timeout = coordinator.options.timeout ?? Infinity, messageTimeout = Infinity } = options;
    this.#coordinator = coordinator;
    this.#job = job;
    this.#options = options;
    this.#isTimed = Math.min(timeout, messageTimeout) < Infinity;
    this.#goesAnywhere = (options.key ?? options.prefer) === undefined;
  }

  /** The most calls that may run. */
  get running(): number {
    return Math.min(maxCalls, mapCallsPerNode * Math.max(1, this.#nodes().length));
  }

  /** The most calls that may be under way now. */
  get size(): number {
    if (this.mark !== undefined && this.#unmarked.size === 0) return Math.min(maxCalls, ahead * this.running);
    return this.#areShort ? this.running : this.#places();
  }

  /** Moves a call that would wait at its best node to one with a free slot. */
  place(part: PartSpec): PartSpec {
    if (!this.#isTimed || !this.#goesAnywhere || this.#areShort) return part;
    const node = part.nodes.find((name) => this.#hasSlot(name));
    return node === undefined ? part : { ...part, nodes: [node, ...part.nodes.filter((name) => name !== node)] };
  }

  began({ nodes }: PartSpec, mark: number | undefined): void {
    if (mark === undefined) this.#count(nodes[0] ?? '', 1);
  }

  ended({ nodes }: PartSpec, mark: number | undefined, now: number): void {
    if (mark === undefined) this.#count(nodes[0] ?? '', -1);
    const period = (this.#period ??= { since: now, ended: 0 });
    period.ended += 1;
    if (now - period.since < judged.period) return;
    this.#period = { since: now, ended: 0 };
    this.#areShort = period.ended * judged.short >= this.#places() * (now - period.since);
    const goesAhead = this.#areShort && !this.#isTimed;
    this.mark = goesAhead ? this.#id : undefined;
  }

  #places(): number {
    if (!this.#isTimed) return this.running;
    const all = this.#nodes();
    if (!all.some(({ places }) => places.has(this.#job))) return this.running;
    const up = all.filter(({ takesJobs }) => takesJobs);
    const each = (up.length > 0 ? up : all).map((node) => this.#slotsAt(node));
    // Keys and preferences may send all items to the smallest node.
    return Math.min(maxCalls, ...(this.#goesAnywhere ? [each.reduce((sum, one) => sum + one)] : each));
  }

  #hasSlot(name: string): boolean {
    const node = this.#coordinator.incarnation?.node(name);
    return node?.takesJobs === true && (this.#unmarked.get(name) ?? 0) < this.#slotsAt(node);
  }

  #slotsAt({ places }: ClusterNode): number {
    return Math.max(1, Math.min(mapCallsPerNode, places.get(this.#job) ?? Infinity));
  }

  #count(node: string, more: 1 | -1): void {
    const calls = (this.#unmarked.get(node) ?? 0) + more;
    if (calls === 0) this.#unmarked.delete(node);
    else this.#unmarked.set(node, calls);
  }

  #nodes(): readonly ClusterNode[] {
    const { incarnation } = this.#coordinator;
    if (this.#options.node === undefined) return incarnation?.nodes ?? [];
    const node = incarnation?.node(this.#options.node);
    return node === undefined ? [] : [node];
  }
}
