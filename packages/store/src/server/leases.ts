import { StoreError } from '../errors.ts';

/** Maximum number of leases per server. */
const max = 65_536;

interface Lease {
  until: number;
  readonly ids: Set<string>;
}

/** Shared lifetimes: all objects of a lease are removed when it expires or is ended. */
export class Leases {
  readonly #leases = new Map<string, Lease>();

  get size(): number {
    return this.#leases.size;
  }

  /** @throws StoreError `settled` if it exists already; `full` */
  create(lease: string, until: number): void {
    if (this.#leases.has(lease)) throw new StoreError('settled', { detail: 'this lease already exists' });
    if (this.#leases.size >= max) throw new StoreError('full', { detail: `a server keeps ${max} leases` });
    this.#leases.set(lease, { until, ids: new Set() });
  }

  until(lease: string): number | undefined {
    return this.#leases.get(lease)?.until;
  }

  /** @throws StoreError `evicted` */
  extend(lease: string, until: number): void {
    this.#of(lease).until = until;
  }

  /** @throws StoreError `evicted` if it has ended */
  attach(lease: string, id: string): void {
    this.#of(lease).ids.add(id);
  }

  detach(lease: string, id: string): void {
    this.#leases.get(lease)?.ids.delete(id);
  }

  /** Ends a lease and returns its objects. An unknown one has none. */
  end(lease: string): readonly string[] {
    const ids = [...(this.#leases.get(lease)?.ids ?? [])];
    this.#leases.delete(lease);
    return ids;
  }

  /** @throws StoreError `evicted` */
  check(lease: string): void {
    this.#of(lease);
  }

  #of(lease: string): Lease {
    const found = this.#leases.get(lease);
    if (found === undefined) throw new StoreError('evicted', { detail: 'its lease is over' });
    return found;
  }
}
