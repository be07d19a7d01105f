import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Listening, Probe } from './probe.ts';

/**
 * A round-robin TCP balancer for a sweep with two copies of a service. It listens on the port that the service asked
 * for.
 */
export class Balancer {
  /** The copies that get no new connections. */
  readonly leaving: Set<number> = new Set();
  /** By port. */
  readonly servers: Map<number, Server> = new Map();
  readonly #probe: Probe;
  #failure: Error | undefined;
  #turn = 0;

  constructor(probe: Probe) {
    this.#probe = probe;
  }

  /** Opens the ports of this copy. Returns whether it can be reached. @throws if one is in use */
  serves(copy: number): boolean {
    if (this.#failure) throw this.#failure;
    const own = this.#probe.listening().filter((one) => one.copy === copy);
    return own.length > 0 && own.every(({ wanted }) => this.#serverAt(wanted).listening);
  }

  close(): void {
    for (const server of this.servers.values()) server.close();
  }

  #serverAt(wanted: Listening['wanted']): Server {
    const known = this.servers.get(wanted.port);
    if (known) return known;
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => this.#forward(near, wanted.port));
    this.servers.set(wanted.port, server);
    return server.on('error', (error) => (this.#failure = error)).listen(wanted);
  }

  #forward(near: Socket, port: number): void {
    const all = this.#probe.listening().filter(({ copy, wanted }) => wanted.port === port && !this.leaving.has(copy));
    const next = all[(this.#turn += 1) % all.length];
    if (next === undefined) {
      near.destroy();
      return;
    }
    const far = connect({ host: next.address, port: next.port, allowHalfOpen: true, noDelay: true });
    near.on('error', () => far.destroy()).pipe(far);
    far.on('error', () => near.destroy()).pipe(near);
  }
}
