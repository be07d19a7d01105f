/** Hides the values of secrets in texts. */
import { unescape } from 'node:querystring';

/** Shorter lines of a secret with several lines, such as a brace, say nothing about it. */
const shortestPart = 4;

/** The texts by which secrets show: as they are, line by line, in a URL, in a shell's trace, and quoted once or twice. The longest first. */
export function formsOf(secrets: Readonly<Record<string, string>> = {}): readonly string[] {
  const forms = Object.values(secrets)
    .flatMap(withPassword)
    .flatMap((value) => {
      const parts = value.split('\n').map((part) => part.trim());
      return [
        ...[value, value.trim(), value.replaceAll("'", String.raw`'\''`), ...inUrls(Buffer.from(value).toString())],
        ...quoted(value).flatMap((once) => [once, ...quoted(once)]),
        ...parts.filter(({ length }) => length >= shortestPart),
      ];
    });
  return [...new Set(forms)].filter((form) => form.trim() !== '').toSorted((a, b) => b.length - a.length);
}

/** Programs take the address of a database apart, or change a part of it. `URL` refuses one with several hosts. */
function withPassword(value: string): string[] {
  const [, password = ''] = /^\s*[\w+.:-]+:\/\/[^/?#:]*:([^/?#]*)@/.exec(value) ?? [];
  return password.length < shortestPart ? [value] : [value, password, unescape(password)];
}

/** Each part of a URL, and each library, leaves other characters as they are. */
function inUrls(value: string): string[] {
  const url = Object.assign(new URL('http://host'), { password: value, search: `?${value}` });
  const usual = encodeURIComponent(value);
  const strict = usual.replaceAll(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
  return [
    ...[
      usual,
      encodeURI(value),
      new URL(`http://host/x${value}x`).href.slice('http://host/x'.length, -1),
      url.password,
      url.search.slice(1),
      String(new URLSearchParams({ '': value })).slice(1),
    ],
    ...[strict, strict.replaceAll('%2F', '/'), strict.replaceAll('%20', '+')],
  ];
}

/** As `inspect` quotes it, and in the JSON of JavaScript, Python, PHP and Go. */
function quoted(value: string): string[] {
  const json = JSON.stringify(value).slice(1, -1);
  const coded = (chars: RegExp): string =>
    json.replaceAll(chars, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const [inspected, ascii] = [json.replaceAll('\\"', '"'), coded(/[^ -~]/g)];
  return [json, inspected, inspected.replaceAll("'", "\\'"), ascii, ascii.replaceAll('/', '\\/'), coded(/[&<>]/g)];
}

/** A thread gets the source of this function, so it must use nothing around it. */
export function masked(text: string, forms: readonly string[]): string {
  let rest = text;
  for (const form of forms) rest = rest.replaceAll(form, '***');
  return rest;
}
