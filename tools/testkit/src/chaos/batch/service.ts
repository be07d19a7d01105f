// The test's handle for one service process of the pipeline workload (`service-main.ts`).
import type { ConnectOptions } from '@muster/coordinator';
import { spawn, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { Child } from '../process/child.ts';

export interface ServiceCommand {
  readonly role: 'produce' | 'double' | 'check' | 'settle' | 'read';
  /** The file of its notes. */
  readonly notes: string;
  readonly cluster: ConnectOptions;
  /** The nodes that keep cells. */
  readonly nodes: readonly string[];
  /** Its rows have ids from here on. */
  readonly from: number;
  readonly seed: string;
  /** The lease of its claims, in ms. */
  readonly lease: number;
}

const main = fileURLToPath(new URL('./service-main.js', import.meta.url));

/** Starts and controls one service process of the pipeline workload. */
export class Service extends Child {
  readonly order: ServiceCommand;
  readonly #process: ChildProcess;

  constructor(order: ServiceCommand, env: NodeJS.ProcessEnv) {
    const child = spawn(process.execPath, [main], { env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
    super(child);
    this.#process = child;
    this.order = order;
    // It may have been killed.
    child.on('error', () => undefined);
    child.send(order, () => undefined);
  }

  /** Lets it finish what it is doing. */
  stop(): void {
    this.#process.send('stop', () => undefined);
  }
}
