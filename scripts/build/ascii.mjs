import { parseAst } from 'rolldown/parseAst';

const beyondAscii = /[\u0080-\uffff]/g;

/** The texts of all tagged templates in a part of a syntax tree, as they are written. */
function taggedTexts(node) {
  if (typeof node !== 'object' || node === null) return [];
  const own = node.type === 'TaggedTemplateExpression' ? node.quasi.quasis.map(({ value }) => value.raw) : [];
  return [...own, ...Object.values(node).flatMap(taggedTexts)];
}

/**
 * Escapes all other characters in code. One beyond Latin-1 makes V8 keep the whole text in two bytes for each character.
 * @throws if one is in a tagged template, since a tag such as `String.raw` would get the escape in its place
 */
export function inAscii(code) {
  if (code.search(beyondAscii) < 0) return code;
  const changed = taggedTexts(parseAst(code)).find((text) => text.search(beyondAscii) >= 0);
  if (changed !== undefined)
    throw new Error(`A tagged template has a character beyond ASCII. Move it to an ordinary string: ${changed}`);
  return code.replaceAll(beyondAscii, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
