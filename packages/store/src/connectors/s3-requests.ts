// The HTTP layer of the S3 connector: signed requests with redirects, retries and a concurrency limit.

import { untraced } from '@muster/base';
import { isBrokenConnection, reasonOf } from '@muster/backends';
import { getFips, hash } from 'node:crypto';
import type { Clock, Entropy } from '@muster/base';
import type { AwsClient } from 'aws4fetch';
import { limitTo } from '../backend/backend.ts';
import { retryCall } from '../backend/retry.ts';

interface S3Request {
  readonly method: 'DELETE' | 'GET' | 'HEAD' | 'POST' | 'PUT';
  /** The path after the address of the bucket and its prefix: an id, and a query. */
  readonly path: string;
  readonly signal: AbortSignal;
  readonly body?: Uint8Array;
}

/** A successful response, with its whole body. */
export interface S3Response {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

/** An error response. */
export class Refused extends Error {
  override readonly name: string = 'Refused';
  readonly status: number;
  /** S3's own name for the error, such as `NoSuchKey`; undefined if the response has none. */
  readonly code: string | undefined;

  constructor(status: number, text: string) {
    const code = /<Code>([^<]*)<\/Code>/.exec(text)?.[1];
    const why = /<Message>([^<]+)<\/Message>/.exec(text)?.[1] ?? code;
    super(`the store answered ${status}${why ? `: ${why}` : ''}`);
    this.status = status;
    this.code = code;
  }
}

const maxRedirects = 5;
/** Simultaneous requests of a connector. Each has its own connection, and a process may often have only 1,024. */
const maxRequests = 128;
/** FIPS mode does not allow MD5. */
const hasMd5 = getFips() === 0;

const temporaryStatuses = new Set([408, 429, 500, 502, 503, 504]);
/** The same errors as S3 names them behind other statuses. */
const temporaryCodes = new Set([
  'InternalError',
  'OperationAborted',
  'RequestTimeout',
  'ServiceUnavailable',
  'SlowDown',
]);
interface S3RequestsOptions {
  readonly client: AwsClient;
  /** The base URL to which paths are appended. */
  readonly address: string;
  readonly clock: Clock;
  readonly entropy: Entropy;
}

/**
 * Signs and sends requests, follows redirects and retries temporary errors. Every request of the connector may be sent twice:
 * each object that it writes has a unique id.
 */
export class S3Requests {
  readonly #options: S3RequestsOptions;
  readonly #limited = limitTo(maxRequests);

  constructor(options: S3RequestsOptions) {
    this.#options = options;
  }

  /** @throws Refused for an error response, and what `fetch` throws if there is none. */
  async send(request: S3Request): Promise<S3Response> {
    const exchange = (): Promise<S3Response> => this.#limited(request.signal, () => this.#exchange(request));
    try {
      return await retryCall(exchange, { ...this.#options, signal: request.signal }, isTemporary);
    } catch (error) {
      throw explained(error);
    }
  }

  /** `fetch` would follow redirects itself, but with a signature that is valid only for the first address. */
  async #exchange({ method, path, signal, body }: S3Request): Promise<S3Response> {
    const init = {
      method,
      signal,
      redirect: 'manual' as const,
      ...(body && { body: body as Uint8Array<ArrayBuffer>, headers: checksumsOf(body) }),
    };
    const { client, address } = this.#options;
    let url = address + path;
    for (let redirects = 0; ; redirects += 1) {
      const response = await untraced(async () => fetch(await client.sign(url, init)));
      const { status, headers } = response;
      const bytes = Buffer.from(await response.arrayBuffer());
      const next = redirects < maxRedirects ? redirectOf(url, response) : undefined;
      if (next === undefined) {
        // The end of an upload may fail behind a status of success.
        const text = response.ok && method !== 'POST' ? '' : bytes.toString();
        if (response.ok && !text.includes('<Error>')) return { headers, bytes };
        throw new Refused(status, text);
      }
      url = next;
    }
  }
}

/**
 * Returns the MD5 header, with which the store rejects bytes damaged in transit. Buckets with Object Lock require a
 * checksum, and every store supports this one.
 */
function checksumsOf(body: Uint8Array): Record<string, string> {
  return hasMd5 ? { 'content-md5': hash('md5', body, 'base64') } : {};
}

/** Returns the redirect target of a new bucket whose name has not propagated yet. A redirect never drops TLS. */
function redirectOf(from: string, { status, headers }: Response): string | undefined {
  const location = headers.get('location');
  if (status < 300 || status >= 400 || location === null || !URL.canParse(location, from)) return undefined;
  const { protocol, href } = new URL(location, from);
  return protocol === 'https:' || protocol === new URL(from).protocol ? href : undefined;
}

/** Puts the cause into the message, since `fetch` itself says only that it failed. */
function explained(error: unknown): unknown {
  return error instanceof TypeError ? new Error(reasonOf(error), { cause: error }) : error;
}

function isTemporary(error: unknown): boolean {
  if (error instanceof Refused) return temporaryStatuses.has(error.status) || temporaryCodes.has(error.code ?? '');
  return isBrokenConnection(error);
}
