// Formats the state of a pipeline as lines of text, for `muster batches`.
import { duration, printable, table } from '@muster/base/text';
import type { CatalogStatus, TaskStatus } from '@muster/pipeline';

interface Line {
  readonly partition: string;
  readonly task: string;
  readonly ready: number;
  readonly claimed: number;
  readonly done: number;
  readonly aside: number;
  readonly lag: string;
}

/** How far each task is, and what waits to be completed or removed. */
export function batchLines({ partitions, puts, garbage, checkpoint }: CatalogStatus): string[] {
  const lines = Object.entries(partitions).flatMap(([partition, { tasks }]): Line[] =>
    Object.entries(tasks).map(([task, { ready, claimed, done, setAside, lag }]) => {
      return { partition, task, ready, claimed, done, aside: setAside.length, lag: duration(lag) };
    }),
  );
  const columns = (['partition', 'task', 'ready', 'claimed', 'done', 'aside', 'lag'] as const).map((name, at) => ({
    head: name.toUpperCase(),
    of: (line: Line) => line[name],
    right: at > 1,
  }));
  const sums = Object.entries(partitions).map(([name, { rows, bytes, writing, finished, isFinished }]) => {
    const left = finished > 0 ? `, ${finished} done by all tasks and not removed` : '';
    return `${printable(name)}: ${rows} rows, ${bytes} bytes, ${writing} rows being written${left}${isFinished ? ', finished' : ''}`;
  });
  if (sums.length === 0)
    return ['This catalog has no rows. If you expect some, check its name, and that --nodes has all nodes.'];
  const saved = checkpoint && [`last checkpoint: ${printable(checkpoint.name)}, ${duration(checkpoint.age)} ago`];
  const rest = `${puts} unfinished puts, ${garbage} objects to delete`;
  return [...table(columns, lines), '', ...sums, rest, ...(saved ?? [])];
}

/** The rows that a task has set aside. */
export function asideLines(rows: TaskStatus['setAside']): string[] {
  if (rows.length === 0) return ['This task has set no rows aside.'];
  return table<(typeof rows)[number]>(
    [
      { head: 'ROW', of: ({ row }) => row, right: true },
      { head: 'ATTEMPTS', of: ({ attempts }) => attempts, right: true },
      { head: 'REASON', of: ({ reason }) => reason ?? '' },
    ],
    rows,
  );
}
