/**
 * Escapes all other characters in code. One beyond Latin-1 makes V8 keep the whole text in two bytes for each character.
 * The code means the same, unless such a character is in `String.raw` or behind a backslash.
 */
export function inAscii(code) {
  return code.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
