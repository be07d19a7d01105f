/** How often a test repeats something: `least` times `TEST_ROUNDS`. `npm run test:long` runs every file that asks, with more rounds. */
export function rounds(least: number): number {
  const given = process.env['TEST_ROUNDS'] ?? '1';
  const factor = Number(given);
  if (!Number.isInteger(factor) || factor < 1)
    throw new Error(`TEST_ROUNDS must be a positive integer, not "${given}".`);
  return least * factor;
}
