import type { Clock } from '@muster/base';

/** Milliseconds for which a result counts. */
const freshMs = 1_000;

type Check = (node: string, address: string) => Promise<boolean>;

/** Finds out whether unlisted nodes live. A lost machine takes a whole timeout to tell, so only the first question waits for that. */
export function lifeCheck(clock: Clock, knock: (node: string, address: string) => Promise<void>): Check {
  const known = new Map<string, { lives: Promise<boolean>; until: number; isSlow: boolean }>();
  return (node, address) => {
    const [key, began] = [`${node} ${address}`, clock.now()];
    const last = known.get(key);
    if (last !== undefined && began < last.until) return last.lives;
    const ended = (lives: boolean): boolean => {
      const now = clock.now();
      known.set(key, { lives: Promise.resolve(lives), until: now + freshMs, isSlow: now - began > freshMs });
      return lives;
    };
    const next = knock(node, address).then(
      () => ended(true),
      () => ended(false),
    );
    const lives = last?.isSlow === true ? last.lives : next;
    known.set(key, { lives, until: Infinity, isSlow: false });
    return lives;
  };
}
