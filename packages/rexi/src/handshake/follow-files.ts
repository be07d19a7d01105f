import type { Clock, ClusterError, Timer } from '@muster/base';

type Complain = (why: ClusterError) => void;

/**
 * Calls `look` every `ms` until the returned function is called, since whatever renews keys only writes files. `failed` hears once of each
 * reason why it throws.
 */
export function followFiles(clock: Clock, ms: number, look: () => unknown, failed?: Complain): () => void {
  let last: ClusterError | undefined;
  const again = async (): Promise<void> => {
    try {
      await look();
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
