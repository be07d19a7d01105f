import type { ProcessTree } from './processes.ts';
import { processes } from './processes.ts';

/** Suspends or continues process trees. Their groups come first, since the search for other descendants takes time. */
export function signalTrees(trees: readonly ProcessTree[], signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const { pid } of trees) send(-pid, signal);
  for (const tree of trees) for (const pid of membersOf(tree)) send(pid, signal);
}

function membersOf(tree: ProcessTree): number[] {
  try {
    return processes.view().membersOf(tree);
  } catch {
    return []; // Its group has got the signal.
  }
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    // oxlint-disable-next-line no-restricted-globals -- this shell sends the signals
    process.kill(pid, signal);
  } catch {
    // The process has ended.
  }
}
