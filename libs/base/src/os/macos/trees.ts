/** Finds the processes of a table that belong to a process tree. */
import type { ProcessTree } from '../processes.ts';
import type { Row } from './ps.ts';

/** Start times are whole seconds, and some systems round twice. */
const slackSeconds = 2;

/**
 * Whether this process already had its PID at `time`, in seconds since the epoch. One that reuses the PID has started
 * later. This saves a run of `ps` at each start of a process.
 */
export function wasThere({ start }: Row, time: number): boolean {
  return start <= time + slackSeconds;
}

/** PIDs of a tree, each with a time at which it had them. */
export type Known = Map<number, number>;

/** A line of the ledger, in which an executor notes the start and the end of each child that it has detached. */
export function noteOf(pid: number, time: number, hasEnded: boolean): string {
  return `${pid} ${time} ${hasEnded ? 'ended' : 'started'}\n`;
}

/**
 * The PIDs in a ledger. An executor whose event loop is blocked notes no end, but does not reap the child either. So
 * the child keeps its PID while the executor lives, and all members of its group belong to the tree, however late they
 * started.
 */
export function knownFrom(ledger: string, table: readonly Row[]): Known {
  const known: Known = new Map();
  for (const [, child, second, event] of ledger.matchAll(/^(\d+) (\d+)(?: (\w+))?\n/gm)) {
    const [pid, start] = [Number(child), Number(second)];
    known.set(pid, event === 'started' && leadsGroup(table, { pid, start }) ? Infinity : start);
  }
  return known;
}

/**
 * The running processes of a tree: the known ones and what was in their groups, those with its marker, those in its group, and all
 * children and groups of these. They become known, so that they are found again when their parent has died.
 */
export function findTree(table: readonly Row[], tree: ProcessTree, known: Known = new Map()): Row[] {
  const leads = leadsGroup(table, tree);
  const isRoot = (row: Row): boolean =>
    (row.pid === tree.pid && leads) ||
    (row.group === tree.pid && leads) ||
    wasThere(row, known.get(row.pid) ?? -Infinity) ||
    wasThere(row, known.get(row.group) ?? -Infinity) ||
    row.words.includes(` ${tree.marker} `);
  const found = new Set(table.filter(isRoot));
  for (const { pid } of found) for (const row of table) if (row.parent === pid || row.group === pid) found.add(row);
  known.clear();
  for (const { pid, start } of found) known.set(pid, start);
  return [...found];
}

/** Whether the group still belongs to this tree. Its number is not reused while the group has members. */
export function leadsGroup(table: readonly Row[], { pid, start }: Pick<ProcessTree, 'pid' | 'start'>): boolean {
  return table.every((row) => row.pid !== pid || wasThere(row, start));
}
