import { EventEmitter } from 'node:events';
import { StatePicture } from './state-picture.ts';

/** The job of one handler. */
interface Handler {
  readonly name: string;
  readonly stream: boolean;
}

/** Maximum number of values in a picture. The deepest ones of a larger state are not watched. */
const maxValues = 10_000;
/** A picture costs as much as the state is large. Each message pays for so many values, so a busy handler is only sampled. */
const valuesPerMessage = 2;
/** By handler, for all actors of the process: the values that its pictures may still cost. */
const credits: Map<string, number> = new Map();

/** Warns of a handler that changes the state of a durable actor without an event. That change is lost when the actor restarts. */
export class StrayChanges {
  readonly #state: () => unknown;
  readonly #warn: (text: string) => void;
  #watched: { readonly handler: Handler; readonly picture: StatePicture } | undefined;

  constructor(state: () => unknown, warn: (text: string) => void) {
    this.#state = state;
    this.#warn = warn;
  }

  /** A handler begins, or goes on after its events. One is watched at a time. */
  begin(handler: Handler): void {
    const credit = Math.min(maxValues, (credits.get(handler.name) ?? maxValues) + valuesPerMessage);
    credits.set(handler.name, credit);
    this.end();
    // A stream may put itself on a list of listeners.
    if (handler.stream || credit <= 0) return;
    try {
      const picture = new StatePicture(this.#state(), maxValues, isData);
      credits.set(handler.name, credit - (picture.isWhole ? picture.size : maxValues));
      this.#watched = { handler, picture };
    } catch {
      credits.set(handler.name, -Infinity); // A proxy does not want to be read.
    }
  }

  /** That handler has ended, or events are about to be applied. Returns the handler that was watched. */
  end(only?: Handler): Handler | undefined {
    const { handler, picture } = this.#watched ?? {};
    if (handler === undefined || (only !== undefined && only !== handler)) return undefined;
    this.#watched = undefined;
    if (isCurrent(picture as StatePicture)) return handler;
    credits.set(handler.name, -Infinity);
    this.#warn(
      `The state has changed without an event during "${handler.name}", so that change is lost when the actor restarts. Call ctx.record, and make the change in apply.`,
    );
    return undefined;
  }
}

function isCurrent(picture: StatePicture): boolean {
  try {
    return picture.isCurrent;
  } catch {
    return true;
  }
}

/** Listeners, timers and connections in a state are not meant to last. */
function isData(value: unknown): boolean {
  if (typeof value !== 'object') return typeof value !== 'function' && value !== undefined;
  const isLive = value instanceof EventEmitter || value instanceof EventTarget || value instanceof Promise;
  return value !== null && !isLive && !(value instanceof AbortController) && !('unref' in value);
}
