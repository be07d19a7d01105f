// Monitors, with which a caller learns when and why an actor ends.

import { ClusterError } from '@muster/base';

/** Why an actor has ended, or why its state is unknown. */
export interface ActorDown {
  /**
   * `crashed`: failed; it may have been restarted · `idle`: stopped after a time without messages · `closing`: its node
   * drains · `moved`: to another node · `linked`: a linked actor ended · `reloaded`: continues in a new jobs module ·
   * `deleted`: it was deleted, or has expired · `none`: it was not running, or its kind is unknown · `unreachable`: its node is lost, so its state is unknown ·
   * `unmonitored`, `unlinked`: the monitor or link was closed.
   */
  readonly reason:
    | 'crashed'
    | 'idle'
    | 'closing'
    | 'moved'
    | 'linked'
    | 'reloaded'
    | 'deleted'
    | 'none'
    | 'unreachable'
    | 'unmonitored'
    | 'unlinked';
  /** The actor's error, the node's error, or the known kinds. */
  readonly cause?: string | undefined;
}

/** Watches an actor until it ends. A monitor keeps the process alive until then, or until it is closed. */
export interface ActorMonitor extends AsyncDisposable {
  /** Resolves when the current actor ends, and never rejects. */
  readonly down: Promise<ActorDown>;
  /** Stops watching. `down` resolves with `unmonitored` if the actor has not ended before. */
  close(): Promise<void>;
}

/** Creates a monitor. `ask` resolves with the actor's end, and the signal cancels it. */
export function monitorOf(ask: (signal: AbortSignal) => Promise<unknown>): ActorMonitor {
  const over = new AbortController();
  const down = whenDown(ask(over.signal), over.signal, 'unmonitored');
  const close = async (): Promise<void> => {
    over.abort();
    await down;
  };
  return { down, close, [Symbol.asyncDispose]: close };
}

/** Resolves with the actor's end, with `unreachable` if its node is lost, or with `left` if the signal aborts. */
export function whenDown(
  asked: Promise<unknown>,
  signal: AbortSignal,
  left: 'unmonitored' | 'unlinked',
): Promise<ActorDown> {
  return asked.then(
    (end) => end as ActorDown,
    (error: unknown): ActorDown => {
      if (signal.aborted) return { reason: left };
      const isKnown = error instanceof ClusterError;
      const reason = isKnown && error.code === 'unknown_job' ? 'none' : 'unreachable';
      return { reason, cause: isKnown ? error.message : String(error) };
    },
  );
}
