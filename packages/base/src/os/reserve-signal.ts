type Listener = (signal?: string) => void;

/** The listener of each reserved signal. */
const reserved = new Map<string, Listener>();

/**
 * Lets no other listener hear a signal, since many a module or tracer of users ends its process on one. That includes the listener of a
 * later call, which only hears `process.emit`.
 */
export function reserveSignal(signal: string, hear: Listener): void {
  if (reserved.has(signal)) return void process.on(signal, hear);
  listenAnew(signal, [...toolsOf(signal), hear]);
  if (reserved.size === 0) (process as NodeJS.EventEmitter).prependListener('removeListener', keep);
  reserved.set(signal, hear);
}

/** Gives a signal its default effect. */
export function releaseSignal(signal: string): void {
  reserved.delete(signal);
  process.removeAllListeners(signal);
}

/** Node would stop listening with the last listener, and let all later ones hear. */
function keep(event: string, removed: Listener): void {
  if (reserved.get(event) === removed) process.on(event, removed);
}

/** Profilers listen for SIGUSR2. And tsx kills a process unless a listener answers that it hides from `listeners`. */
function toolsOf(signal: string): Listener[] {
  const others: readonly unknown[] = signal === 'SIGUSR2' ? [] : process.listeners(signal as NodeJS.Signals);
  const all = process.rawListeners(signal) as (Listener & { readonly listener?: Listener })[];
  return all.filter((one) => !others.includes(one.listener ?? one));
}

/** For each signal, Node keeps the `emit` that it finds when the first listener is added. */
function listenAnew(signal: string, listeners: readonly Listener[]): void {
  const { emit } = process;
  const pass = emit.bind(process) as (event: string, ...facts: unknown[]) => boolean;
  process.removeAllListeners(signal);
  process.emit = ((event: string, ...facts: [string]) => {
    if (event !== signal) return pass(event, ...facts);
    for (const listener of listeners) listener.apply(process, facts);
    return true;
  }) as never;
  for (const listener of listeners) process.on(signal, listener);
  process.emit = emit;
}
