import type { IncomingMessage } from 'node:http';

/** Reads one cookie from a `Cookie` header. */
export function cookieOf({ headers: { cookie = '' } }: IncomingMessage, wanted: string): string | undefined {
  for (const part of cookie.split(';')) {
    const [name, value] = part.trim().split('=');
    if (name === wanted) return value;
  }
  return undefined;
}
