/** Formats a workflow run for the terminal: its progress bars, its log lines, and a region that is redrawn in place. */
import { printable, shortened } from '@muster/base/text';
import { stripVTControlCharacters } from 'node:util';
import type { Overview, RunLine, StepView } from '@muster/workflow';

const width = 24;

function bar(percent: number): string {
  const full = Math.round((width * percent) / 100);
  return `[${'#'.repeat(full)}${'.'.repeat(width - full)}] ${String(Math.floor(percent)).padStart(3)} %`;
}

/** The status to show. A run whose process has died says `running` for ever, and is shown as `interrupted`. */
export function statusOf({ status, isHeld }: Pick<Overview, 'status' | 'isHeld'>): string {
  return status === 'running' && !isHeld ? 'interrupted' : status;
}

export function treeLines(overview: Overview): string[] {
  const { name, view, completed } = overview;
  const steps =
    view?.steps ??
    completed.map((step): Pick<StepView, 'name' | 'state' | 'percent'> => ({ ...step, state: 'done', percent: 100 }));
  const widest = Math.max(name.length - 3, ...steps.map((step) => step.name.length));
  const percent = view?.percent ?? (overview.status === 'completed' ? 100 : 0);
  return [
    `${name.padEnd(widest + 3)}  ${bar(percent)}  ${statusOf(overview)}`,
    ...steps.map((step, at) => {
      const { node = '', text = '', attempt = 0 } = step as Partial<StepView>;
      const facts = [
        step.state,
        node && `on ${node}`,
        attempt > 1 ? `attempt ${attempt}` : '',
        shortened(printable(text), 40),
      ];
      const branch = at === steps.length - 1 ? '└─' : '├─';
      return `${branch} ${step.name.padEnd(widest)}  ${bar(step.percent)}  ${facts.filter(Boolean).join(', ')}`;
    }),
  ];
}

/** Milliseconds since 1970 as people read them. */
export function timeText(time: number): string {
  // oxlint-disable-next-line no-restricted-globals -- it only formats
  return new Date(time).toISOString();
}

/** A line of a log: when, who, where, and what to do. */
export function lineOf({
  time,
  checkpoint,
  node,
  level,
  message,
  fields = {},
  todo,
  isDryRun = false,
}: Omit<RunLine, 'position'>): string {
  const more = Object.entries(fields)
    .filter(([name]) => name !== 'stack')
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
  const text = [...(isDryRun ? ['(dry run)'] : []), message, ...more].join(' ');
  const advice = todo === undefined ? '' : ` -> ${todo}`;
  const at = timeText(time).slice(11, 23);
  const who = checkpoint === '' ? 'the run' : `${checkpoint} on ${node || 'no node'}`;
  // Commands print colours and tabs. Further lines are indented, so that none looks like another line of the log.
  const lines = stripVTControlCharacters(`${at} ${level.padEnd(5)} ${who}: ${text}${advice}`).split(/\r?\n/);
  return lines.map((line) => printable(line.replaceAll('\t', '  '))).join('\n    ');
}

const [up, below] = ['\u001b[F', '\u001b[J'];

/** Redraws the last lines of the terminal in place. */
export class LiveRegion {
  readonly #write: (text: string) => void;
  #drawn: number = 0;

  constructor(write: (text: string) => void) {
    this.#write = write;
  }

  /** `above`: lines that stay. */
  draw(lines: readonly string[], above: readonly string[] = []): void {
    const back = this.#drawn === 0 ? '' : up.repeat(this.#drawn) + below;
    this.#write(back + [...above, ...lines].map((line) => `${line}\n`).join(''));
    this.#drawn = lines.length;
  }
}
