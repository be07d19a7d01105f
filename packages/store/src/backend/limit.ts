import { Slots } from '@muster/base';

/** Starts work at once or when it is its turn. Work that was cancelled before does not start. */
type Limit = <T>(signal: AbortSignal, work: () => Promise<T>) => Promise<T>;

/** Limits simultaneous calls to `width`, for backends that use scarce resources such as open files. */
export function limitTo(width: number): Limit {
  const slots = new Slots(width);
  return async (signal, work) => {
    if (!slots.tryTake()) await slots.take(signal);
    try {
      return await work();
    } finally {
      slots.give();
    }
  };
}
