const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };

/** Escapes text for HTML. */
export function text(any: string): string {
  return any.replaceAll(/[&<>"]/g, (sign) => entities[sign] ?? sign);
}
