// Runs callbacks when an AbortSignal is aborted, with one listener per signal.

/** The callbacks that wait for each signal. */
const waitingFor = new WeakMap<AbortSignal, { readonly runs: Set<() => void>; readonly fire: () => void }>();

/**
 * Calls `run` when the signal is aborted. The returned function cancels that. Each signal gets a single listener,
 * however many callbacks wait for it, so a program can use one signal for everything.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const { runs } = waitingFor.get(signal) ?? listen(signal);
  // A wrapper, so that the same function can be added twice.
  const once = (): void => run();
  runs.add(once);
  return () => {
    if (runs.delete(once) && runs.size === 0) stopListening(signal);
  };
}

/** Calls `run` when the signal is aborted, or at once if it is already. The returned function cancels that. */
export function whenAborted(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal?.aborted) run();
  else if (signal) return onAbort(signal, run);
  return () => {};
}

function listen(signal: AbortSignal): { readonly runs: Set<() => void> } {
  const runs = new Set<() => void>();
  const fire = (): void => {
    stopListening(signal);
    const all = [...runs];
    runs.clear();
    for (const run of all) run();
  };
  waitingFor.set(signal, { runs, fire });
  signal.addEventListener('abort', fire);
  return { runs };
}

function stopListening(signal: AbortSignal): void {
  const known = waitingFor.get(signal);
  if (known === undefined) return;
  waitingFor.delete(signal);
  signal.removeEventListener('abort', known.fire);
}
