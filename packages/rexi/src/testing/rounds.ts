/**
 * How often a test repeats something: `count` times `TEST_ROUNDS`. `npm run test:long` runs every file that calls this,
 * with more rounds.
 * @param short the rounds of `npm test` and `npm run test:full`
 */
export function rounds(count: number, short: number = count): number {
  const given = process.env['TEST_ROUNDS'] ?? '1';
  const factor = Number(given);
  if (!Number.isInteger(factor) || factor < 1)
    throw new Error(`TEST_ROUNDS must be a positive integer, not "${given}".`);
  return factor === 1 ? short : count * factor;
}
