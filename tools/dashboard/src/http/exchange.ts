// The dashboard's own forms of an HTTP request and reply, independent of the server framework, and builders for replies
// with security headers.

import type { Role } from '../options.ts';

/** A request, whatever server it came through. */
export interface PageRequest {
  readonly method: string;
  /** Path and query as the browser has asked for them, as far as that is known. */
  readonly url: string;
  header(name: string): string | undefined;
  /** @throws an error for a body that is too large. */
  body(): Promise<string>;
  /** Aborted when the browser has gone. */
  readonly signal: AbortSignal;
}

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** Chunks are pulled only when the connection can take them. */
  readonly body: string | Uint8Array | AsyncIterable<string>;
}

/** Somebody who may look, or act. */
export interface Visitor {
  readonly role: Role;
  readonly name?: string | undefined;
}

/** The security headers of every answer: nothing may be loaded from anywhere else, framed or guessed. */
const safety = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
};

/** Builds an HTTP response of the dashboard, independent of the server framework. */
export function reply(status: number, type: string, body: Reply['body'], more: Reply['headers'] = {}): Reply {
  return { status, headers: { 'content-type': type, 'cache-control': 'no-store', ...safety, ...more }, body };
}

export function text(status: number, sentence: string, more?: Reply['headers']): Reply {
  return reply(status, 'text/plain; charset=utf-8', `${sentence}\n`, more);
}

export function json(value: unknown, status = 200): Reply {
  return reply(status, 'application/json; charset=utf-8', JSON.stringify(value));
}
