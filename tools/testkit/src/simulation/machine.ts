// A simulated machine, which hosts processes and can lose power or freeze.
import type { Chance } from '@muster/rexi';

/** A process, as its machine sees it. */
interface Hosted {
  readonly state: 'running' | 'stopped' | 'dead';
  kill(): void;
  stop(): void;
  continue(): void;
}

/** A machine. Its processes share a clock with its own rate, and an address in the network. */
export class Machine {
  readonly name: string;
  /** Seconds on its clock per virtual second. */
  readonly rate: number;
  /** Its monotonic clock at the start in ms. Other machines cannot interpret it. */
  readonly offset: number;
  /** Difference between its wall clock and its monotonic clock in ms. A jump changes it. */
  wallAhead = 1_700_000_000_000;
  /** Decides whether failpoints fire here. Default: none do. */
  readonly chance: Chance | undefined;
  readonly processes: Set<Hosted> = new Set();
  /** False after `lose`: nothing answers, not even its kernel. */
  up = true;

  constructor(name: string, rate: number, offset: number, chance?: Chance) {
    this.name = name;
    this.rate = rate;
    this.offset = offset;
    this.chance = chance;
  }

  /** Cuts the power: all processes are gone, and no kernel tells anybody. */
  lose(): void {
    this.up = false;
    for (const process of this.processes) process.kill();
  }

  /** Restarts the machine without any processes. */
  boot(): void {
    this.up = true;
  }

  /** Freezes the whole machine, like a virtual machine during a migration. */
  stop(): void {
    for (const process of this.processes) process.stop();
  }

  continue(): void {
    for (const process of this.processes) process.continue();
  }
}
