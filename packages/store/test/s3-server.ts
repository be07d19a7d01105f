import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface S3Access {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** The parts of a request that its signature covers. */
export interface Signed {
  readonly method: string;
  /** Unchanged from the request. */
  readonly path: string;
  readonly query: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

const hex = (text: string): string => createHash('sha256').update(text).digest('hex');
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();
const authorization =
  /^AWS4-HMAC-SHA256 Credential=([^/]+)\/([^,]+), ?SignedHeaders=([^,]+), ?Signature=([0-9a-f]{64})$/;

/** The error in the signature (version 4) of a request. Undefined: it is valid. */
export function wrongSignature({ method, path, query, headers }: Signed, access: S3Access): string | undefined {
  const [, id, scope = '', names = '', signature] = authorization.exec(String(headers['authorization'])) ?? [];
  if (id !== access.accessKeyId) return 'InvalidAccessKeyId';
  const signed = names.split(';').map((name) => `${name}:${String(headers[name]).trim()}\n`);
  const sorted = query
    .split('&')
    .filter(Boolean)
    .map((part) => (part.includes('=') ? part : `${part}=`))
    .sort();
  const payload = String(headers['x-amz-content-sha256']);
  const request = [method, path, sorted.join('&'), signed.join(''), names, payload].join('\n');
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, hex(request)].join('\n');
  const key = scope.split('/').reduce<string | Buffer>(hmac, `AWS4${access.secretAccessKey}`);
  return hmac(key, text).toString('hex') === signature ? undefined : 'SignatureDoesNotMatch';
}

interface S3Reply {
  readonly status: number;
  readonly body?: string | Buffer;
  readonly etag?: string;
  readonly location?: string;
  /** Closes the connection after this number of bytes of the response, including headers. */
  readonly cutAfter?: number;
}

const failed = (status: number, code: string): S3Reply => ({ status, body: `<Error><Code>${code}</Code></Error>` });
const digests: WeakMap<Buffer, Buffer> = new WeakMap();

/** The digest of a part is needed three times. */
function md5(bytes: Buffer): Buffer {
  const digest = digests.get(bytes) ?? createHash('md5').update(bytes).digest();
  digests.set(bytes, digest);
  return digest;
}

const etagOf = (bytes: Buffer): string => `"${md5(bytes).toString('hex')}"`;

/** Behaves like a bucket with Object Lock. */
function wrongChecksum(method: string, headers: IncomingMessage['headers'], bytes: Buffer): string | undefined {
  if (method !== 'PUT') return undefined;
  const said = headers['content-md5'];
  if (said === undefined) return 'InvalidRequest';
  return said === md5(bytes).toString('base64') ? undefined : 'BadDigest';
}

/** S3's minimum size of all parts except the last. */
const minPart = 5 * 2 ** 20;

/**
 * The part of S3 that the connector uses, in memory. Unlike the servers on npm, it checks signatures, parts and their tags, and shows
 * open uploads. The bucket `none` does not exist.
 */
export class S3Server {
  readonly access: S3Access;
  readonly objects: Map<string, Buffer> = new Map();
  /** Parts by upload. */
  readonly uploads: Map<string, Map<number, Buffer>> = new Map();
  /** Can return another answer to a request. `carryOut` executes the request, and returns its normal answer. */
  instead: (method: string, url: string, carryOut: () => S3Reply) => S3Reply | undefined = () => undefined;
  /** The most simultaneous connections so far. */
  maxSockets = 0;
  readonly #http = createServer((request, response) => void this.#serve(request, response));
  #sockets = 0;
  #last = 0;

  constructor(access: S3Access) {
    this.access = access;
  }

  async start(): Promise<string> {
    this.#http.on('connection', (socket) => {
      this.maxSockets = Math.max(this.maxSockets, (this.#sockets += 1));
      socket.once('close', () => (this.#sockets -= 1));
    });
    this.#http.listen(0, '127.0.0.1');
    await once(this.#http, 'listening');
    return `http://127.0.0.1:${(this.#http.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    this.#http.close();
    this.#http.closeAllConnections();
    await once(this.#http, 'close');
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = request;
    const [path = '', query = ''] = url.split('?');
    const body = await request.toArray().catch(() => undefined);
    if (body === undefined) return; // The caller has gone away.
    const bytes = Buffer.concat(body);
    const wrong =
      wrongSignature({ method, path, query, headers }, this.access) ?? wrongChecksum(method, headers, bytes);
    const carryOut = (): S3Reply => this.#answer(method, path, query, bytes);
    const answer = wrong === undefined ? (this.instead(method, url, carryOut) ?? carryOut()) : failed(403, wrong);
    const { status, body: content = '', etag, location, cutAfter } = answer;
    const length = Buffer.byteLength(content);
    if (cutAfter !== undefined) {
      const text = `HTTP/1.1 ${status} OK\r\ncontent-length: ${length}\r\n\r\n`;
      const whole = Buffer.concat([Buffer.from(text), Buffer.from(content)]);
      return void request.socket.end(whole.subarray(0, cutAfter));
    }
    response.writeHead(status, { 'content-length': length, ...(etag && { etag }), ...(location && { location }) });
    response.end(method === 'HEAD' ? undefined : content);
  }

  #answer(method: string, path: string, query: string, bytes: Buffer): S3Reply {
    const asked = new URLSearchParams(query);
    if (path.startsWith('/none/')) return failed(404, 'NoSuchBucket');
    if (asked.has('uploads')) return this.#open();
    const upload = asked.get('uploadId');
    if (upload !== null) return this.#upload(method, path, upload, Number(asked.get('partNumber')), bytes);
    const found = this.objects.get(path);
    if (method === 'PUT') this.objects.set(path, bytes);
    if (method === 'DELETE') this.objects.delete(path);
    if (method === 'PUT' || method === 'DELETE') return { status: method === 'PUT' ? 200 : 204 };
    return found === undefined ? failed(404, 'NoSuchKey') : { status: 200, body: found };
  }

  #open(): S3Reply {
    const upload = `upload/${(this.#last += 1)}`;
    this.uploads.set(upload, new Map());
    return {
      status: 200,
      body: `<InitiateMultipartUploadResult><UploadId>${upload}</UploadId></InitiateMultipartUploadResult>`,
    };
  }

  #upload(method: string, path: string, upload: string, number: number, bytes: Buffer): S3Reply {
    const parts = this.uploads.get(upload);
    if (parts === undefined) return failed(404, 'NoSuchUpload');
    if (method === 'DELETE') this.uploads.delete(upload);
    if (method === 'DELETE') return { status: 204 };
    if (method === 'POST') return this.#complete(path, upload, parts, bytes.toString());
    parts.set(number, bytes);
    return { status: 200, etag: etagOf(bytes) };
  }

  #complete(path: string, upload: string, parts: ReadonlyMap<number, Buffer>, list: string): S3Reply {
    const named = [...list.matchAll(/<PartNumber>(\d+)<\/PartNumber><ETag>([^<]+)<\/ETag>/g)];
    const all = named.map(([, number]) => parts.get(Number(number)) ?? Buffer.alloc(0));
    if (named.some(([, , etag], at) => etag !== etagOf(all[at] ?? Buffer.alloc(0)))) return failed(400, 'InvalidPart');
    if (all.slice(0, -1).some(({ length }) => length < minPart)) return failed(400, 'EntityTooSmall');
    this.objects.set(path, Buffer.concat(all));
    this.uploads.delete(upload);
    return { status: 200, body: '<CompleteMultipartUploadResult/>' };
  }
}
