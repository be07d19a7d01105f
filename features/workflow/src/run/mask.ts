/** Hides the values of a workflow's secrets in log lines and errors, also in quoted and URL-encoded form. */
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

/**
 * Adds the password of a URL as a secret of its own, since programs take addresses apart. `URL` cannot be used: it
 * refuses several hosts.
 */
function withPassword(value: string): string[] {
  const [, password = ''] = /^\s*[\w+.:-]+:\/\/[^/?#:]*:([^/?#]*)@/.exec(value) ?? [];
  return password.length < shortestPart ? [value] : [value, password, unescape(password)];
}

/** The ways in which a value may be encoded in a URL. They differ by the part of the URL, and by library. */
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

/**
 * Replaces each form of a secret with `***`. A thread gets the source of this function, so it must use nothing around
 * it.
 */
export function masked(text: string, forms: readonly string[]): string {
  let rest = text;
  for (const form of forms) rest = rest.replaceAll(form, '***');
  return rest;
}
