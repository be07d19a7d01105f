/** For systems without /proc: the processes that the demo has heard of. Whether one still lives is asked of the kernel. */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';

interface Known {
  readonly pid: number;
  readonly parent: number;
  /** Stands for the time of its start. */
  readonly started: string;
  readonly dead: false;
}

const known: Map<number, Known> = new Map();
let heard = 0;
let sweeping: NodeJS.Timeout | undefined;

/** Tells of each process that this one starts from now on, also of those that Muster starts for it. */
export function onChild(tell: (pid: number) => void): void {
  subscribe('child_process', (message) => {
    const child = (message as { readonly process: ChildProcess }).process;
    child.once('spawn', () => tell(child.pid ?? 0));
  });
}

export function hearOf(pid: number, parent: number): void {
  if (knownStatOf(pid) === undefined) known.set(pid, { pid, parent, started: String((heard += 1)), dead: false });
  // The dead are forgotten before another process gets their pid.
  sweeping ??= setInterval(() => knownPids().forEach(knownStatOf), 50).unref();
}

export function knownPids(): number[] {
  return [...known.keys()];
}

/** Undefined: it is dead, or nobody has told of it. */
export function knownStatOf(pid: number): Known | undefined {
  try {
    process.kill(pid, 0);
  } catch {
    known.delete(pid);
  }
  return known.get(pid);
}
