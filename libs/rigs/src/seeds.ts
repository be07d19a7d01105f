import { randomInt } from 'node:crypto';

/** The options of `npm run model`. */
const given = JSON.parse(process.env['MUSTER_MODEL'] ?? '{}') as Record<string, string | undefined>;
const minutes = Number(given['minutes'] ?? 0);
const first = Number(given['seed'] ?? (minutes > 0 ? randomInt(2 ** 30) : 1));

/** Whether `--on` names this variant of a model, or is absent. */
export const isChosen = (variant: string): boolean => given['on']?.split(',').includes(variant) ?? true;

export interface Search {
  readonly programs: number;
  readonly timeout: number;
  /** Tries `together` seeds at a time. Prints each failure, and resolves with their seeds. */
  readonly run: (failureOf: (seed: number) => Promise<string | undefined>, together?: number) => Promise<number[]>;
}

/** Tries the seeds that the options ask for, or else the first `usual` ones. `model` is what selects it on the command line. */
export function searchOf(model: string, usual: number): Search {
  const programs = Number(given['programs'] ?? (given['seed'] === undefined ? usual : 1));
  return {
    programs,
    timeout: Math.min(minutes * 60_000 + 600_000 + programs * 60_000, 2 ** 31 - 1),
    async run(failureOf, together = 1) {
      const end = performance.now() + minutes * 60_000;
      const failed: number[] = [];
      let next = first;
      const work = async (): Promise<void> => {
        while (failed.length < 5 && (minutes > 0 ? performance.now() < end : next < first + programs)) {
          const seed = next++;
          const failure = await failureOf(seed);
          if (failure === undefined) continue;
          console.log(`${failure}\nRepeat: npm run model -- ${model} --seed ${seed}`);
          failed.push(seed);
        }
      };
      await Promise.all(Array.from({ length: together }, work));
      console.log(`${model}: ${next - first} programs, seeds ${first} to ${next - 1}, ${failed.length} failed`);
      return failed;
    },
  };
}
