/**
 * How often a test repeats something: `count` times `TEST_ROUNDS`. `npm run test:long` runs every file that asks, with more rounds.
 * @param short the rounds of `npm test`
 */
export function rounds(count: number, short: number = count): number {
  const given = process.env['TEST_ROUNDS'] ?? '1';
  const factor = Number(given);
  if (!Number.isInteger(factor) || factor < 1)
    throw new Error(`TEST_ROUNDS must be a positive integer, not "${given}".`);
  return factor === 1 ? short : count * factor;
}

/** Further cases of a promise, to follow those that `npm test` tries: `['one', ...inLongRun('two', 'three')]`. */
export function inLongRun<const Cases extends readonly unknown[]>(...cases: Cases): Cases[number][] {
  return rounds(1) > 1 ? [...cases] : [];
}

/**
 * Defines tests whose promise has another test in `npm test`. Only the long run has them, and it fails if that other test is gone.
 * @param _other its name, or the beginning of that, as the source has it
 */
export function repeats(_other: string, define: () => void): void {
  if (rounds(1) > 1) define();
}
