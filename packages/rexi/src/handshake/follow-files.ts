import type { Clock, ClusterError, Timer } from '@muster/base';

type ReportProblem = (why: ClusterError) => void;

/**
 * Polls key and certificate files: calls `poll` every `ms` until the returned function is called. Tools that renew keys
 * only write files, and send no signal. `failed` is called once for each distinct error.
 */
export function followFiles(clock: Clock, ms: number, poll: () => unknown, failed?: ReportProblem): () => void {
  let last: ClusterError | undefined;
  const again = async (): Promise<void> => {
    try {
      await poll();
      last = undefined;
    } catch (error) {
      if ((error as Error).message !== last?.message) failed?.((last = error as ClusterError));
    }
    timer &&= clock.after(ms, () => void again());
  };
  let timer: Timer | undefined = clock.after(ms, () => void again());
  return () => {
    timer?.cancel();
    timer = undefined;
  };
}
