/** Two places for each branch. If there are more branches, some share theirs. */
const places = 2 ** 16;
const hits = new Uint32Array(places);
const touched: number[] = [];

function noteBranch<T>(branch: number, condition: T): T {
  const place = (2 * branch + (condition ? 1 : 0)) % places;
  if (hits[place]!++ === 0) touched.push(place);
  return condition;
}
// The bundle calls it from every module of the packages (main.mjs).
Object.assign(globalThis, { noteBranch });

/** The branches that the inputs of one target have taken, and about how often. */
export class Coverage {
  branches = 0;
  readonly #seen = new Uint8Array(places);

  /** Whether the code since the last call took a new branch, or a known one a new number of times: 1, 2 to 3, 4 to 7, … */
  grew(): boolean {
    let isNew = false;
    for (const place of touched.splice(0)) {
      const bucket = 1 << Math.min(7, 31 - Math.clz32(hits[place]!));
      if (this.#seen[place] === 0) this.branches += 1;
      isNew ||= (this.#seen[place]! & bucket) === 0;
      this.#seen[place]! |= bucket;
      hits[place] = 0;
    }
    return isNew;
  }
}
