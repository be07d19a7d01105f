/** Names and values that describe a node, e.g. `{ zone: 'a' }`. */
export type Labels = Readonly<Record<string, string>>;

const max = 32;

/** Validates the labels of a node. Returns the reason why they are invalid, or undefined. */
export function flawOf(labels: Labels): string | undefined {
  const all = Object.entries(labels);
  if (all.length > max) return `A node may have at most ${max} labels; got ${all.length}.`;
  const invalid = all.find(([name, value]) => !isName(name) || !isValue(value));
  if (invalid === undefined) return undefined;
  return `Invalid label "${invalid.join('=')}"; use NAME=VALUE, each with 1 to 64 characters of A-Z a-z 0-9 . _ / -, e.g. zone=a.`;
}

function isName(text: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._/-]{0,63}$/.test(text);
}

function isValue(text: unknown): boolean {
  return typeof text === 'string' && /^[A-Za-z0-9._/-]{1,64}$/.test(text);
}
