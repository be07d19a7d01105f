import { lookup } from 'node:dns/promises';
import { authority, hostAndPort, isLoopback } from '@muster/base';
import { backoff } from '../backoff.ts';
import type { ServiceDial, Timer } from '../seams.ts';
import { dialFailed } from '../transport/failure.ts';
import { StandbyConnection, type StandbyConnectionOptions } from './standby-connection.ts';

/** How often the addresses of a name are looked up, in ms. */
const interval = 30_000;

/** Maximum number of addresses per name. */
const maxAddresses = 64;

/**
 * The node's side of reverse dialling: keeps a standby connection open to each address of a service. A name with several
 * addresses may stand for several services.
 */
export class DialledService implements ServiceDial {
  readonly #to: string;
  readonly #options: StandbyConnectionOptions;
  readonly #standbys: Map<string, StandbyConnection> = new Map();
  #failures = 0;
  #isOver = false;
  #next: Timer | undefined;

  /** `to`: `host:port` */
  constructor(to: string, options: StandbyConnectionOptions) {
    this.#to = to;
    this.#options = options;
    void this.#poll();
  }

  hurry(): void {
    for (const standby of this.#standbys.values()) standby.hurry();
  }

  close(): void {
    this.#isOver = true;
    this.#next?.cancel();
    for (const standby of this.#standbys.values()) standby.close();
  }

  async #poll(): Promise<void> {
    const { clock, entropy, report } = this.#options;
    const found = await this.#find();
    if (this.#isOver) return;
    if (found instanceof Error) {
      // Addresses that were found earlier stay in use.
      if (this.#standbys.size === 0) report?.({ address: this.#to, trouble: dialFailed(this.#to, found) });
      this.#next = clock.after(backoff((this.#failures += 1), entropy), () => void this.#poll());
    } else {
      this.#failures = 0;
      this.#take(new Set(found));
      this.#next = clock.after(interval, () => void this.#poll());
    }
  }

  async #find(): Promise<string[] | Error> {
    // On this machine, all addresses reach the same listener.
    if (isLoopback(this.#to)) return [this.#to];
    const { host, port } = hostAndPort(this.#to);
    try {
      const all = await lookup(host, { all: true });
      return all.slice(0, maxAddresses).map(({ address }) => authority(address, port));
    } catch (error) {
      return error as Error;
    }
  }

  #take(addresses: ReadonlySet<string>): void {
    for (const address of addresses)
      if (!this.#standbys.has(address)) this.#standbys.set(address, new StandbyConnection(address, this.#options));
    for (const [address, standby] of this.#standbys) {
      if (addresses.has(address) || standby.isUp) continue;
      standby.close();
      this.#standbys.delete(address);
    }
  }
}
