// Produces the stream of server-sent events that keeps an open page up to date.

import { pause, within, type Clock } from '@muster/base';
import type { Watcher } from '../watch/watcher.ts';
import { beginning } from '../watch/task-stream.ts';
import type { Hello, ClusterSample } from '../wire/events.ts';

/** Time between two chunks, in ms. */
const tickMs = 250;
/** Time between two `look` events, in ms. */
const lookMs = 1_000;
/** Time between two checks that the visitor is still logged in, in ms. */
const loginMs = 2_000;
/**
 * How long one stream serves a visitor with a login, in ms. A service's middleware may have looked the login up once for the request,
 * and then only a new request shows that it is over.
 */
const streamMs = 60_000;

export interface EventsOptions {
  readonly watcher: Watcher;
  readonly clock: Clock;
  readonly hello: Hello;
  /** Aborted when the browser has gone. */
  readonly signal: AbortSignal;
  /** Whether the visitor still has the same role. */
  readonly mayStay: () => Promise<boolean>;
}

/**
 * Yields the server-sent events for one page: `hello`, then `look` each second and `bars` when something has happened. After
 * `again` the page reconnects. A slow browser asks for the next chunk later and gets the newest state, so nothing accumulates for
 * it.
 */
export async function* eventsOf({ watcher, clock, hello, signal, mayStay }: EventsOptions): AsyncGenerator<string> {
  const leave = watcher.join();
  try {
    yield event('hello', hello);
    let [place, looked] = [beginning, -Infinity];
    const begun = clock.now();
    let checked = begun;
    while (!signal.aborted) {
      if (clock.now() - checked >= loginMs) {
        if (clock.now() - begun >= streamMs) return yield event('again', {});
        // A login that never answers must not keep the watcher going.
        if (!(await within(mayStay(), { signal }))) return;
        checked = clock.now();
      }
      const now = clock.now();
      const { bars, next } = watcher.tasks.after(place, now);
      place = next;
      let chunk = '';
      // First, since the page places the bars of nodes that it knows.
      if (now - looked >= lookMs) {
        looked = now;
        chunk = textOf(watcher.look());
      }
      if (bars.isFirst || bars.bars.length > 0) chunk += event('bars', bars);
      if (chunk !== '') yield chunk;
      await pause(tickMs, { clock, signal });
    }
  } finally {
    leave();
  }
}

/** All pages get the same text. */
const texts: WeakMap<ClusterSample, string> = new WeakMap();

function textOf(look: ClusterSample): string {
  const known = texts.get(look);
  if (known !== undefined) return known;
  const text = event('look', look);
  texts.set(look, text);
  return text;
}

function event(name: string, value: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(value)}\n\n`;
}
