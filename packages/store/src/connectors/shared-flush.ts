/**
 * Lets concurrent callers share a flush. A running flush may miss a caller's change, so callers that arrive meanwhile share the
 * next one.
 */
export function sharedFlush(flush: () => Promise<void>): () => Promise<void> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<void> | undefined;
  const begin = (): Promise<void> => {
    next = undefined;
    return flush();
  };
  return () => {
    if (next === undefined) {
      next = last.then(begin);
      last = next.catch(() => undefined);
    }
    return next;
  };
}
