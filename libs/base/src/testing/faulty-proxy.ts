/* oxlint-disable no-restricted-globals -- time passes here as it does for users */
// A TCP proxy with which tests inject network faults between a client and a real server.
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** A fault of a backend, with functions that start and end it. */
export interface Fault {
  readonly begin: () => Promise<unknown> | void;
  readonly end: () => Promise<unknown> | void;
}

type Direction = 'cutting' | 'fine' | 'refusing' | 'resetting' | 'silent' | 'slow';

/** `cutting` ends a connection after this number of bytes. */
const maxBytes = 50_000;
/** `slow` delays each piece by this time in ms. */
const delayMs = 10;

/** A proxy in front of a server on this machine that simulates network faults. */
export class FaultyProxy {
  readonly faults: Readonly<Record<string, Fault>>;
  readonly #target: () => number;
  readonly #pairs = new Set<readonly [Socket, Socket]>();
  #server: Server | undefined;
  #port = 0;
  #way: Direction = 'fine';

  /** `target` returns the port of the server for each connection. */
  constructor(target: () => number) {
    this.#target = target;
    const fault = (way: Direction): Fault => ({ begin: () => this.#begin(way), end: () => this.#end() });
    this.faults = {
      'cannot be reached': fault('refusing'),
      'resets connections': fault('resetting'),
      'falls silent': fault('silent'),
      'is slow': fault('slow'),
      'is cut off in the middle of transfers': fault('cutting'),
    };
  }

  /** Returns the port. May be called again. */
  async start(): Promise<number> {
    if (this.#server !== undefined) return this.#port;
    this.#server = createServer((near) => this.#join(near)).listen(this.#port, '127.0.0.1');
    await once(this.#server, 'listening');
    this.#port = (this.#server.address() as { port: number }).port;
    return this.#port;
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    server?.close();
    this.cut();
  }

  async #begin(way: Direction): Promise<void> {
    this.#way = way;
    if (way === 'refusing') await this.stop();
    if (way === 'resetting') this.cut();
    if (way === 'silent') for (const pair of this.#pairs) for (const socket of pair) socket.pause();
  }

  async #end(): Promise<void> {
    this.#way = 'fine';
    for (const pair of this.#pairs) for (const socket of pair) socket.resume();
    await this.start();
  }

  /** Cuts all connections. Data in transit is lost. */
  cut(): void {
    for (const pair of this.#pairs) for (const socket of pair) socket.destroy();
  }

  #join(near: Socket): void {
    near.on('error', () => {});
    if (this.#way === 'resetting') return void near.resetAndDestroy();
    const far = connect(this.#target(), '127.0.0.1').on('error', () => {});
    const pair = [near, far] as const;
    this.#pairs.add(pair);
    let passed = 0;
    for (const [from, to] of [pair, [far, near]] as const) {
      from.on('data', (bytes) => {
        passed += bytes.length;
        if (this.#way === 'cutting' && passed > maxBytes) return this.#endPair(pair);
        if (this.#way === 'slow') setTimeout(() => to.write(bytes), delayMs);
        else to.write(bytes);
      });
      from.on('close', () => this.#endPair(pair));
    }
    if (this.#way === 'silent') for (const socket of pair) socket.pause();
  }

  #endPair(pair: readonly [Socket, Socket]): void {
    this.#pairs.delete(pair);
    for (const socket of pair) socket.destroy();
  }
}
