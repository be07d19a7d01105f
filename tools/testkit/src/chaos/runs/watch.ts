// Observes the processes of a chaos run, and measures how long clean-up takes after a fault.
import { now } from '../process/child.ts';
import { changedAt, filesBelow, isAlive } from '../process/machine.ts';
import type { Orphan } from '../lab/orphans.ts';
import { setTimeout as pause } from 'node:timers/promises';
import type { GuardianEvidence } from './history.ts';
import type { ChaosRun } from './run-state.ts';

/** Interval between two checks in ms. */
const intervalMs = 10;

/** Watches the machine during a run: which executors have died, and when there last was an orphan. */
export class Watch {
  /** When executors were found dead, by pid. */
  readonly deaths: Map<number, number> = new Map();
  /** Guardians that were found, by pid. */
  readonly guardians: Map<number, GuardianEvidence> = new Map();
  /** Time from the fault to the last sign of life in ms, once it was measured. */
  cleanUp: number | undefined;
  /** When the latest check with orphans started. */
  #orphansSeenAt = 0;
  #isEnded = false;
  readonly #run: ChaosRun;

  constructor(run: ChaosRun) {
    this.#run = run;
  }

  begin(): void {
    void this.#poll();
  }

  /** Stops polling, after one last check for deaths. */
  end(): void {
    this.#isEnded = true;
    this.#lookForDeaths();
  }

  /**
   * Waits until there are no orphans and no job of these nodes has updated its file for a while. Returns the time from `since`
   * to the last sign of life. @throws if this takes longer than `patience` ms.
   */
  async silence(since: number, nodes: readonly string[], patience: number): Promise<number> {
    const deadline = now() + patience;
    for (;;) {
      const left = this.orphans(nodes);
      const beaten = this.#lastBeat(nodes);
      if (left.length === 0 && now() - beaten > 150) {
        this.cleanUp = Math.max(0, Math.max(this.#orphansSeenAt, beaten) - since);
        return this.cleanUp;
      }
      if (now() > deadline) {
        const each = left.map(
          ({ pid, node, why, command }) => `process ${pid} of ${node} (${command.slice(0, 60)}): ${why}`,
        );
        throw new Error(
          `Jobs are alive ${Math.round(now() - since)} ms after the fault: ${each.join('; ') || 'a file is still updated'}.`,
        );
      }
      await pause(intervalMs);
    }
  }

  /** The orphans of some nodes. Records that there are any. */
  orphans(nodes: readonly string[]): Orphan[] {
    const at = now();
    const left = this.#run.lab.orphans().filter(({ node }) => nodes.includes(node));
    if (left.length > 0) this.#orphansSeenAt = at;
    return left;
  }

  #lastBeat(nodes: readonly string[]): number {
    const own = filesBelow(this.#run.args.beat).filter((file) => nodes.some((node) => file.includes(`/${node}-`)));
    return Math.max(0, ...own.map((file) => changedAt(file) ?? 0));
  }

  /** Searches for guardians. This reads all processes, so it is done rarely. */
  #lookForGuardians(at: number): void {
    for (const coordinator of this.#run.lab.coordinators) {
      if (coordinator.ending !== undefined) continue;
      const { incarnation } = coordinator;
      for (const pid of coordinator.guardians)
        if (!this.guardians.has(pid)) this.guardians.set(pid, { pid, incarnation, up: at, gone: undefined });
    }
  }

  async #poll(): Promise<void> {
    for (let look = 0; !this.#isEnded; look += 1) {
      if (look % 20 === 0) this.#lookForGuardians(now());
      this.#lookForDeaths();
      await pause(intervalMs);
    }
  }

  #lookForDeaths(): void {
    const at = now();
    for (const [pid, guardian] of this.guardians)
      if (guardian.gone === undefined && !isAlive(pid)) this.guardians.set(pid, { ...guardian, gone: at });
    const executors = new Set(
      this.#run.lab.agents.flatMap((node) => node.lines('start').map(({ pid }) => Number(pid))),
    );
    for (const pid of executors) if (!this.deaths.has(pid) && !isAlive(pid)) this.deaths.set(pid, at);
  }
}
