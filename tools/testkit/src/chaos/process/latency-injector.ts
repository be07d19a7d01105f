import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ip, ipBatch } from './ip.ts';
import { until } from './wait.ts';

export interface LatencyInjectorOptions {
  /** The namespace that has the bridge and the machine's port. */
  readonly hub: string;
  readonly bridge: string;
  readonly port: string;
  /** Milliseconds each way. */
  readonly delay: number;
}

/**
 * Delays everything between a port and its bridge. The port moves to a bridge of its own; frames between the two pass
 * through a program that holds them back. Both of its processes end when this one does, because their input ends.
 */
export class LatencyInjector {
  readonly #options: LatencyInjectorOptions;
  readonly #dir: string = mkdtempSync(join(tmpdir(), 'muster-distance-'));
  readonly #programs: ChildProcess[] = [];

  private constructor(options: LatencyInjectorOptions) {
    this.#options = options;
  }

  static async open(options: LatencyInjectorOptions): Promise<LatencyInjector> {
    const injector = new LatencyInjector(options);
    try {
      await injector.#open();
      return injector;
    } catch (error) {
      await injector.close();
      throw error;
    }
  }

  async #open(): Promise<void> {
    const { hub, bridge, port, delay } = this.#options;
    const [near, far, own] = this.#devices;
    ipBatch(
      [
        `tuntap add ${near} mode tap`,
        `tuntap add ${far} mode tap`,
        `link add ${own} type bridge`,
        `link set ${own} up`,
        `link set ${port} master ${own}`,
        `link set ${near} master ${own} up`,
        `link set ${far} master ${bridge} up`,
      ],
      hub,
    );
    const socket = join(this.#dir, 'switch');
    this.#start('vde_switch', '--hub', '--tap', near, '--sock', socket);
    await until('the switch is up', () => this.#isUp(near));
    this.#start('wirefilter', '-v', `${socket}:tap://${far}`, '-d', String(delay));
    await until('frames are held back', () => this.#isUp(far));
  }

  get #devices(): readonly [near: string, far: string, own: string] {
    const { port } = this.#options;
    return [`n-${port}`, `f-${port}`, `b-${port}`];
  }

  #start(command: string, ...words: readonly string[]): void {
    const all = ['netns', 'exec', this.#options.hub, command, ...words];
    this.#programs.push(spawn('ip', all, { stdio: ['pipe', 'ignore', 'ignore'] }));
  }

  /** A tap has a carrier while a program has it open. */
  #isUp(device: string): boolean {
    const ended = this.#programs.find(({ exitCode }) => exitCode !== null);
    if (ended !== undefined) throw new Error(`"${ended.spawnargs.join(' ')}" has ended with ${ended.exitCode}.`);
    return ip('-n', this.#options.hub, 'link', 'show', 'dev', device).includes('LOWER_UP');
  }

  /** Removes the delay, and attaches the port to its bridge again. */
  async close(): Promise<void> {
    const { hub, bridge, port } = this.#options;
    const running = this.#programs.splice(0).filter(({ exitCode, signalCode }) => (exitCode ?? signalCode) === null);
    const ended = running.map((program) => once(program, 'exit'));
    for (const program of running) program.kill('SIGKILL');
    await Promise.all(ended);
    ipBatch([`link set ${port} master ${bridge}`, ...this.#devices.map((device) => `link del ${device}`)], hub);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
