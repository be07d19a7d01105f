/** Lets concurrent callers share a flush. One that has begun may miss a caller's change, so those who come meanwhile share the next. */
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
