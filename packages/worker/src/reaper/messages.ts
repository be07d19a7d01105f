// The messages between an agent and its reaper.

import type { ProcessTree } from './processes.ts';

/**
 * Messages of an agent to its reaper: one JSON object per line over fd 3. Paths are absolute, times are in ms. After an
 * upgrade, agent and reaper can be of different versions, so new fields must be optional, and existing ones stay.
 */
export type ToReaper =
  /**
   * With `patience`, the agent is inside a service, which may block. Then only leased trees are killed after `lease`, the others after that.
   * When the agent has ended, executors get `graceMs` to end by themselves.
   */
  | {
      readonly type: 'hello';
      readonly lease: number;
      readonly scratch: string;
      readonly patience?: number | undefined;
      readonly graceMs?: number | undefined;
    }
  | {
      readonly type: 'watch';
      readonly prey: ProcessTree;
      readonly dir: string;
      readonly isLeased?: boolean | undefined;
      readonly isSuspendable?: boolean | undefined;
    }
  /** No other copy can take over for `ms`. After that, suspendable trees are suspended until the next such message. */
  | { readonly type: 'renewed'; readonly ms: number }
  /** Follows a renewal, since a new reaper does not know what the one before it has suspended. */
  | { readonly type: 'continue' }
  /** Another directory to remove when the agent has ended. */
  | { readonly type: 'tidy'; readonly dir: string }
  | { readonly type: 'forget'; readonly pid: number }
  | { readonly type: 'beat' };

/**
 * Messages of a reaper: `watching` confirms that it watches a process, and the agent runs nothing there before. Each
 * `beat` is answered, so that the agent knows that the reaper works.
 */
export type FromReaper = { readonly type: 'watching'; readonly pid: number } | { readonly type: 'beat' };

/** Splits a stream of text into lines. */
export function lines(take: (line: string) => void): (chunk: string) => void {
  let partial = '';
  return (chunk) => {
    const [first = '', ...rest] = chunk.split('\n');
    const whole = [partial + first, ...rest];
    partial = whole.pop() ?? '';
    for (const line of whole) take(line);
  };
}
