// Reserves signals for Muster's own processes, so that listeners which user code adds do not receive them.

type Listener = (signal?: string) => void;

/** The listener of each reserved signal. */
const reserved = new Map<string, Listener>();

/**
 * Hides a signal from all other listeners, since many user modules and tracers exit on it. That includes the listener of a later
 * call, which only hears `process.emit`. Earlier listeners of SIGUSR2 stay, since profilers use it.
 */
export function reserveSignal(signal: string, hear: Listener): void {
  if (reserved.has(signal)) return void process.on(signal, hear);
  listenAnew(signal, hear);
  (process as NodeJS.EventEmitter).off('removeListener', keep).prependListener('removeListener', keep);
  reserved.set(signal, hear);
}

/** Gives a signal its default effect. */
export function releaseSignal(signal: string): void {
  reserved.delete(signal);
  process.removeAllListeners(signal);
}

/** Lets the reserved signals end this process while it blocks in `wait`, where no listener could run. */
export function withoutListeners<T>(wait: () => T): T {
  const held = [...reserved]
    .filter(([signal]) => signal !== 'SIGUSR2')
    .map(([signal, hear]) => ({ signal, hear, all: process.rawListeners(signal) as Listener[] }));
  for (const { signal } of held) releaseSignal(signal);
  try {
    return wait();
  } finally {
    for (const { signal, hear, all } of held) {
      for (const other of all) if (other !== hear) process.on(signal, other);
      reserveSignal(signal, hear);
    }
  }
}

/**
 * Adds a reserved listener again if it is removed. Otherwise Node would stop listening, and later ones would be called.
 */
function keep(event: string, removed: Listener): void {
  if (reserved.get(event) === removed) process.on(event, removed);
}

/** Finds the listener that tsx hides from `listeners`, and may add late. Unless it is called, tsx kills the process. */
function hiddenListeners(signal: string): Listener[] {
  const shown: readonly unknown[] = process.listeners(signal as NodeJS.Signals);
  const all = process.rawListeners(signal) as (Listener & { readonly listener?: Listener })[];
  return all.filter((one) => !shown.includes(one.listener ?? one));
}

/**
 * Routes a signal to `hear` through a patched `emit`. Node keeps the `emit` that it finds at a signal's first listener.
 */
function listenAnew(signal: string, hear: Listener): void {
  const earlier = process.rawListeners(signal) as Listener[];
  const profilers = signal === 'SIGUSR2' ? earlier : [];
  const { emit } = process;
  const pass = emit.bind(process) as (event: string, ...facts: unknown[]) => boolean;
  process.removeAllListeners(signal);
  process.emit = ((event: string, ...facts: [string]) => {
    if (event !== signal) return pass(event, ...facts);
    for (const listener of [...hiddenListeners(signal), ...profilers, hear]) listener.apply(process, facts);
    return true;
  }) as never;
  for (const listener of [...earlier, hear]) process.on(signal, listener);
  process.emit = emit;
}
