import fc from 'fast-check';

const surrogates = { first: 0xd800, count: 0x800 };

function indexOf(character: unknown): number {
  const point =
    typeof character === 'string' && !/\p{Surrogate}/u.test(character) ? character.codePointAt(0) : undefined;
  if (point === undefined || String.fromCodePoint(point) !== character) throw new Error('It is not one character.');
  return point < surrogates.first ? point : point - surrogates.count;
}

/**
 * Any code point but half a surrogate pair, like the unit `binary` of fast-check. That one builds a table of all million code points,
 * which takes seconds, and slows each full collection of the process from then on.
 */
export const anyCharacter: fc.Arbitrary<string> = fc
  .nat(0x10_ffff - surrogates.count)
  .map((index) => String.fromCodePoint(index < surrogates.first ? index : index + surrogates.count), indexOf);
