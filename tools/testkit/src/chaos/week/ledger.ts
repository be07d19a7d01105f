/** Compares the operations that were acknowledged to one user with their actual effects. */
export class Ledger {
  readonly acknowledged: Set<number> = new Set();
  /** How often each effect was there when it was last seen. */
  readonly #seen: Map<number, number> = new Map();

  /**
   * Returns what is wrong, and reports each fault once. `due`: what was acknowledged before the effects were read.
   * `mayRepeat`: effects that were not seen before may have happened twice.
   */
  compare(due: readonly number[], effects: readonly number[], mayRepeat: boolean): string[] {
    const counts = new Map<number, number>();
    for (const n of effects) counts.set(n, (counts.get(n) ?? 0) + 1);
    const lost = due.filter((n) => !counts.has(n));
    const repeated = [...counts].flatMap(([n, count]) =>
      count > (this.#seen.get(n) ?? (mayRepeat ? count : 1)) ? n : [],
    );
    for (const n of lost) this.acknowledged.delete(n);
    for (const [n, count] of counts) this.#seen.set(n, count);
    return [
      ...(lost.length > 0 ? [`has lost ${lost.length} of ${due.length} acknowledged effects, first ${lost[0]}`] : []),
      ...(repeated.length > 0 ? [`has repeated ${repeated.length} of its effects, first ${repeated[0]}`] : []),
    ];
  }
}
