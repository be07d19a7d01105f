// Replaces Node's timer functions in an executor, so that the leftover check knows which job started each timer, and
// the timers of an actor's handler can be muted or dropped.

/* oxlint-disable no-restricted-imports -- it stands in for the timers of user code */
import timers from 'node:timers';
import promised from 'node:timers/promises';
import type { Holder } from '../job-contexts.ts';
import { currentHolder } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';
import { HandlerTimers } from './handler-timers.ts';
import { watchMuting } from './muted-timers.ts';

/** A timer of Node. Its types do not contain this field. */
type Timer = NodeJS.Timeout & { readonly _destroyed?: boolean };

/** A timeout that lost a race is common, and to replace a process with other jobs costs more than to wait for it. In ms. */
const timeoutGrace = 2_000;

/** Resolves when a sleep that is due may end. */
function unmuted(holds: ReturnType<typeof watchMuting>): Promise<void> | undefined {
  return holds && new Promise((resume) => (holds({ resume }) ? undefined : resume()));
}

/** The `resolve` of a promise is a nameless built-in function. */
function isResolve(callback: unknown): boolean {
  return typeof callback === 'function' && callback.name === '' && String(callback).endsWith('[native code] }');
}

const startsTimers = 'starts timers';

/**
 * Reports the timers of user code, which must not have run yet: it may keep a reference to `setInterval`. Unreferenced timers do not
 * count. Nor do timeouts while `hasPool`, because libraries use them to close idle connections; an interval never ends by itself.
 * `fires` is called before the code that waits for a timer, also for an unreferenced one.
 */
export function followTimers(follower: Follower, hasPool: () => boolean, fires: (holder: Holder) => void): void {
  const started = (isOpen: () => boolean, hasRef: () => boolean, repeats: boolean, ms = 0): void => {
    const holder = follower.holder();
    if (holder === undefined) return;
    follower.note(holder, { what: startsTimers, counts: hasRef });
    const isShort = (): boolean => ms <= timeoutGrace && hasRef();
    if (repeats) follower.add({ holder, what: 'an interval', isOpen, isShort, hasRef, counts: hasRef });
    else
      follower.add({
        holder,
        what: 'a timer',
        grace: timeoutGrace,
        isOpen,
        isShort,
        hasRef,
        counts: () => hasRef() && !hasPool(),
      });
  };
  const followed = (timer: Timer, repeats: boolean, ms?: number): Timer => {
    const isOpen = (): boolean => timer._destroyed !== true;
    started(isOpen, () => timer.hasRef(), repeats, ms);
    return timer;
  };
  const announced = <Given extends unknown[]>(given: Given): Given => {
    const [callback, ms] = given;
    const holder = follower.holder();
    if (holder === undefined || typeof callback !== 'function') return given;
    const holds = watchMuting(isResolve(callback), Number(ms) || 0);
    given[0] = function announce(this: Timer, ...args: unknown[]): unknown {
      if (holds?.({ timer: this, resume: () => void this.refresh() }) === true) return undefined;
      fires(holder);
      return Reflect.apply(callback, this, args);
    };
    return given;
  };
  const immediate = (): void => {
    // Busy streams do this all the time, and must stay untracked.
    const holder = currentHolder();
    if (holder !== undefined) follower.note(holder, { what: startsTimers });
  };

  // First, since `util.promisify` of the others returns these.
  const { setTimeout: sleep, setInterval: ticks, setImmediate: nextImmediate } = promised;
  promised.setTimeout = (ms, value, options) => {
    let isOpen = true;
    started(
      () => isOpen,
      () => options?.ref !== false,
      false,
      ms,
    );
    const holder = follower.holder();
    const holds = watchMuting(true, ms);
    const slept = sleep(ms, value, options).finally(() => {
      isOpen = false;
      if (holder !== undefined) fires(holder);
      return unmuted(holds);
    });
    return HandlerTimers.current?.sleep(slept) ?? slept;
  };
  promised.setInterval = async function* setInterval(ms, value, options) {
    let isOpen = true;
    started(
      () => isOpen && options?.signal?.aborted !== true,
      () => options?.ref !== false,
      true,
      ms,
    );
    const holds = watchMuting(true, ms);
    try {
      for await (const tick of ticks(ms, value, options)) {
        isOpen = false;
        await (unmuted(holds) ?? HandlerTimers.current?.sleep(Promise.resolve()));
        isOpen = true;
        yield tick;
      }
    } finally {
      isOpen = false;
    }
  };
  promised.setImmediate = (value, options) => (immediate(), nextImmediate(value, options));
  promised.scheduler.wait = (ms, options) => promised.setTimeout(ms, undefined, options);
  promised.scheduler.yield = () => promised.setImmediate();
  followRefresh(follower);

  const { setTimeout, setInterval, setImmediate } = timers;
  const starting =
    (start: typeof setTimeout | typeof setInterval, repeats: boolean) =>
    (...given: Parameters<typeof setTimeout>): Timer => {
      const isSleep = isResolve(given[0]);
      const timer = start(...announced(given));
      dropWithHandler(timer, isSleep);
      return followed(timer, repeats, given[1]);
    };
  const own = {
    setTimeout: starting(setTimeout, false),
    setInterval: starting(setInterval, true),
    setImmediate: (...given: Parameters<typeof setImmediate>) => (immediate(), setImmediate(...given)),
  };
  for (const name of ['setTimeout', 'setInterval', 'setImmediate'] as const) Object.assign(own[name], timers[name]);
  Object.assign(timers, own);
  Object.assign(globalThis, own);
}

function dropWithHandler(timer: Timer, isSleep: boolean): void {
  HandlerTimers.current?.add(isSleep, {
    isOpen: () => timer._destroyed !== true,
    drop: () => timers.clearTimeout(timer),
  });
}

/**
 * A timeout that refreshes itself is an interval. Sockets do so with every write, but their timers are unreferenced. A timer that is
 * referenced after its job begins to count then.
 */
function followRefresh(follower: Follower): void {
  const sample = timers.setTimeout(() => undefined, 0);
  timers.clearTimeout(sample);
  const prototype = Object.getPrototypeOf(sample) as Record<'refresh' | 'ref', (this: Timer) => Timer>;
  for (const name of ['refresh', 'ref'] as const) {
    const method = prototype[name];
    prototype[name] = function followed() {
      const timer = method.call(this);
      const holder = this.hasRef() ? currentHolder() : undefined;
      if (holder !== undefined) follower.note(holder, { what: startsTimers, counts: () => this.hasRef() });
      return timer;
    };
  }
}
