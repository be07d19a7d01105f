// Formats tables, durations and counts as text for the terminal.

/** One column of a table: its heading, and the function that gives a row's cell. */
export interface Column<Row> {
  readonly head: string;
  readonly of: (row: Row) => string | number;
  /** Numbers are aligned at their ends. */
  readonly right?: boolean;
}

/** Lines of a table, its columns as wide as they need to be. */
export function table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string[] {
  const cells = [
    columns.map(({ head }) => head),
    ...rows.map((row) => columns.map(({ of }) => printable(String(of(row))))),
  ];
  const widths = columns.map((_, i) => cells.reduce((max, line) => Math.max(max, line[i]?.length ?? 0), 0));
  return cells.map((line) =>
    line
      .map((cell, i) => (columns[i]?.right === true ? cell.padStart(widths[i] ?? 0) : cell.padEnd(widths[i] ?? 0)))
      .join('  ')
      .trimEnd(),
  );
}

/** Replaces control characters with a dot, so that text from jobs and nodes cannot move the cursor. */
export function printable(text: string): string {
  return text.replaceAll(/\p{C}/gu, '·');
}

/** One line of at most `max` characters. */
export function shortened(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max - 1)}…`;
}

/** Milliseconds as people read them: 850ms, 12s, 3m05s, 2h05m, 3d04h. */
export function duration(ms: number): string {
  const two = (n: number): string => String(Math.floor(n)).padStart(2, '0');
  const s = ms / 1_000;
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  if (s < 60) return `${Math.floor(s)}s`;
  if (s < 3_600) return `${Math.floor(s / 60)}m${two(s % 60)}s`;
  if (s < 86_400) return `${Math.floor(s / 3_600)}h${two((s % 3_600) / 60)}m`;
  return `${Math.floor(s / 86_400)}d${two((s % 86_400) / 3_600)}h`;
}

/** `1 job`, `2 jobs`. */
export function many(count: number, word: string, plural: string = `${word}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? word : plural}`;
}

/** A share from 0 to 1 as `12.5 %`. */
export function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
