/** The tuned numbers that say when jobs wait inside an executor, and how closely the pool watches them. Times are in ms. */
export const tuning = {
  /** A job is quick if it ends within this time. Waking its executor would cost a good part of that. */
  quickMs: 1,
  /** Slower jobs are steady up to this time. Beside longer ones, a decision for each job costs nothing worth saving. */
  steadyMs: 50,
  /** Steady jobs compute for this part of their time. With less, more executors are better than a queue in each. */
  steadyShare: 0.85,
  /** This much steady work waits in one executor. It bridges the time in which a busy service gets no processor. */
  prefetchMs: 12,
  /** The limits of one executor's queue. All of it fits into the socket, together with a `hold`. */
  prefetch: { tasks: 32, bytes: 49_152, bytesOfOne: 16_384 },
  /**
   * Time between two polls of a job. Each wakes the agent and reads several files, so the first poll of a job with a
   * `known` name comes later.
   */
  pollMs: { min: 4, known: 50, max: 1_000 },
  /** A name is known after this many samples, since one may be an exception. */
  firstSamples: 4,
  /** Time between two samples of a name. Each takes about half a millisecond, and lets the queues in its executors run empty. */
  sampleMs: { first: 20, later: 200 },
  /**
   * A job that has waited this long for a processor is reported, so that its caller's `messageTimeout` does not end it.
   */
  reportMs: 100,
} as const;
