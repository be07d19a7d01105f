import type { ChildNotice } from '@muster/rexi';
import type { NoticeSource } from '../contract/options.ts';

/** The number of notices that are buffered in full. */
const maxNotices = 1_024;

type Notice = ChildNotice & { readonly from: Pick<NoticeSource, 'ref'> };

/**
 * Buffers the progress and log lines of child jobs until their parent reads them. Once there are too many, each child
 * keeps only its newest progress, and one line that counts its dropped lines.
 */
export class ChildNotices {
  readonly #waiting: Notice[] = [];
  /** By kind and child. */
  readonly #surplus: Map<string, Notice> = new Map();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(notice: Notice): void {
    if (this.#waiting.length < maxNotices) return void this.#waiting.push(notice);
    const key = `${notice.of} ${notice.from.ref}`;
    const earlier = this.#surplus.get(key);
    // To the end, so that the progress of a later attempt follows that of an earlier one.
    this.#surplus.delete(key);
    if (notice.of === 'progress') return void this.#surplus.set(key, notice);
    const dropped = linesOf(notice) + (earlier === undefined ? 0 : linesOf(earlier));
    this.#surplus.set(key, { ...notice, value: { message: droppedText(dropped), fields: { dropped } } });
  }

  /** Returns what waits, oldest first, and forgets it. */
  take(): ChildNotice[] {
    const notices = [...this.#waiting.splice(0), ...this.#surplus.values()];
    this.#surplus.clear();
    return notices;
  }
}

/** The same text as nodes use. */
function droppedText(dropped: number): string {
  return `${dropped} ${dropped === 1 ? 'line' : 'lines'} dropped`;
}

/** How many log lines a notice stands for: one, or the count in a "lines dropped" notice. */
function linesOf({ value }: Notice): number {
  const line = value as { readonly message?: unknown; readonly fields?: { readonly dropped?: unknown } } | undefined;
  const dropped = line?.fields?.dropped;
  return typeof dropped === 'number' && line?.message === droppedText(dropped) ? dropped : 1;
}
