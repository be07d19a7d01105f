// The bounds of the log lines that a queue keeps for each job.
import type { LogLine } from './protocol.ts';

const maxLines = 100;
const maxLogBytes = 32_768;

export const bytesOfLines = (lines: readonly LogLine[] = []): number =>
  lines.length === 0 ? 0 : JSON.stringify(lines).length;

/** The newest lines that fit. */
export function newestLines(lines: readonly LogLine[]): LogLine[] {
  let bytes = 0;
  const newest = lines.slice(-maxLines);
  return newest.slice(newest.findLastIndex((line) => (bytes += bytesOfLines([line])) > maxLogBytes) + 1);
}
