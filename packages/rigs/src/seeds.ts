/** Tries the seeds that the options of `npm run runs` ask for. */
import { randomInt } from 'node:crypto';

export interface Search {
  readonly timeout: number;
  /** Prints each failure, and resolves with their seeds. */
  readonly run: (failureOf: (seed: number) => Promise<string | undefined>) => Promise<number[]>;
}

/** `usual`: the number of seeds without options. */
export function searchOf(usual: number, options: string = '{}'): Search {
  const given = JSON.parse(options) as Record<string, string | undefined>;
  const minutes = Number(given['minutes'] ?? 0);
  const first = Number(given['seed'] ?? (minutes > 0 ? randomInt(2 ** 30) : 1));
  const programs = Number(given['programs'] ?? (given['seed'] === undefined ? usual : 1));
  return {
    timeout: minutes * 60_000 + 600_000 + programs * 10_000,
    async run(failureOf) {
      const end = performance.now() + minutes * 60_000;
      const failed: number[] = [];
      let seed = first;
      for (; failed.length < 5 && (minutes > 0 ? performance.now() < end : seed < first + programs); seed += 1) {
        const failure = await failureOf(seed);
        if (failure === undefined) continue;
        console.log(`${failure}\nRepeat: npm run runs -- --seed ${seed}`);
        failed.push(seed);
      }
      console.log(`${seed - first} programs, seeds ${first} to ${seed - 1}, ${failed.length} failed`);
      return failed;
    },
  };
}
