/** Hides the values of secrets in texts. */

/** Shorter lines of a secret with several lines, such as a brace, say nothing about it. */
const shortestPart = 4;

/** The texts by which secrets show: as they are, line by line, in a URL, in JSON, and as `inspect` quotes them. The longest first. */
export function formsOf(secrets: Readonly<Record<string, string>> = {}): readonly string[] {
  const forms = Object.values(secrets).flatMap((value) => {
    const parts = value.split('\n').map((part) => part.trim());
    const quoted = JSON.stringify(value).slice(1, -1);
    const inspected = quoted.replaceAll('\\"', '"');
    return [
      ...[value, value.trim(), quoted, inspected, inspected.replaceAll("'", "\\'")],
      encodeURIComponent(Buffer.from(value).toString()),
      ...parts.filter(({ length }) => length >= shortestPart),
    ];
  });
  return [...new Set(forms)].filter((form) => form.trim() !== '').toSorted((a, b) => b.length - a.length);
}

/** A thread gets the source of this function, so it must use nothing around it. */
export function masked(text: string, forms: readonly string[]): string {
  let rest = text;
  for (const form of forms) rest = rest.replaceAll(form, '***');
  return rest;
}
