// The `s3` connector: stores objects in a bucket of an S3-compatible store.

import { importPeer } from '@muster/backends';
import { aSecret, aText, systemClock, systemEntropy, type Rules } from '@muster/base';
import { settleEach, type Backend } from '../backend/backend.ts';
import { BackendConnector, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { anyText, checkConnector, isAddressOf, someTime } from '../backend/connector-rules.ts';
import type { StoreErrorCode } from '../errors.ts';
import { addressOf } from './s3-address.ts';
import { Refused, S3Requests, type S3Response } from './s3-requests.ts';

/** Options of `s3Connector`. */
export interface S3ConnectorOptions extends ConnectorSeams {
  /** The URL of the store, such as `https://s3.eu-central-1.amazonaws.com` or `http://127.0.0.1:9000`. */
  readonly endpoint: string;
  /** The name of an existing bucket. */
  readonly bucket: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  /** Default `us-east-1`. */
  readonly region?: string;
  /** Named in keys and errors. Default `s3`. */
  readonly name?: string;
  /** Begins each key in the bucket, literally: nothing in it is escaped. Default `muster/`. */
  readonly prefix?: string;
  /** Default timeout of a call in ms. Default 60 s. */
  readonly timeout?: number;
}

const rules: Rules<Omit<S3ConnectorOptions, 'name' | keyof ConnectorSeams>> = {
  endpoint: {
    holds: (value) => isAddressOf(value, 'https:', 'http:'),
    is: 'an address such as https://s3.amazonaws.com',
  },
  bucket: aText,
  accessKeyId: aText,
  secretAccessKey: aSecret,
  sessionToken: aSecret,
  region: aText,
  prefix: anyText,
  timeout: someTime,
};

/** Objects above it are sent in parts of that many bytes. */
const partBytes = 8 * 2 ** 20;
/** Maximum number of parts of one object in flight, and in total. */
const width = 4;
const maxParts = 10_000;
const neverAborted = new AbortController().signal;

/**
 * Stores objects in a bucket of any S3-compatible store. Needs the package `aws4fetch`. Objects above 8 MiB are sent in parts; an
 * upload that fails is aborted. Nothing is listed, and nothing outside of `prefix` is touched. The bucket needs a rule that
 * removes the parts left by a dead process (`AbortIncompleteMultipartUpload`), which the guide "Which connector" gives.
 * @throws ClusterError `bad_options` for options that are missing, or if `aws4fetch` is not installed.
 */
export async function s3Connector(options: S3ConnectorOptions): Promise<Connector> {
  checkConnector('S3', options, rules, ['endpoint', 'bucket', 'accessKeyId', 'secretAccessKey']);
  const { name = 's3', prefix = 'muster/', region = 'us-east-1', timeout = 60_000 } = options;
  const { clock = systemClock, entropy = systemEntropy, report } = options;
  const { endpoint, bucket, accessKeyId, secretAccessKey, sessionToken } = options;
  const address = addressOf(endpoint, bucket, prefix);
  const { AwsClient: Client } = await importPeer('s3 connector', 'aws4fetch', () => import('aws4fetch'));
  const access = { accessKeyId, secretAccessKey, ...(sessionToken === undefined ? {} : { sessionToken }) };
  const client = new Client({ ...access, region, service: 's3' });
  return new BackendConnector({
    clock,
    entropy,
    report,
    timeout,
    backend: new S3Backend(new S3Requests({ client, address, clock, entropy })),
    config: { kind: 's3', name, endpoint, bucket, ...access, region, prefix, timeout },
    capabilities: { reach: 'network', durable: true, largest: partBytes * maxParts },
  });
}

/** The codes of errors that mean that there is no space; the statuses 413 and 507 do as well. */
const fullCode = /QuotaExceeded|StorageFull/;

class S3Backend implements Backend {
  readonly #requests: S3Requests;
  /** By object: uploads that are not complete. Their parts are paid for until the upload is aborted. */
  readonly #uploads = new Map<string, string>();

  constructor(requests: S3Requests) {
    this.#requests = requests;
  }

  async read(id: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const response = await orMissing(this.#requests.send({ method: 'GET', path: id, signal }));
    return response?.bytes;
  }

  async write(id: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    if (bytes.length <= partBytes) {
      await this.#requests.send({ method: 'PUT', path: id, signal, body: bytes });
      return;
    }
    const upload = uploadIn(await this.#requests.send({ method: 'POST', path: `${id}?uploads`, signal }));
    this.#uploads.set(id, upload);
    try {
      await this.#writeParts(id, upload, bytes, signal);
      this.#uploads.delete(id);
    } catch (error) {
      // Also if nobody waits any more. If the store is unavailable, `remove` does it later.
      await this.#abort(id, neverAborted).catch(() => {});
      throw error;
    }
  }

  async #abort(id: string, signal: AbortSignal): Promise<void> {
    const upload = this.#uploads.get(id);
    if (upload === undefined) return;
    await this.#requests.send({ method: 'DELETE', path: `${id}?uploadId=${upload}`, signal }).catch(unlessGone);
    this.#uploads.delete(id);
  }

  async size(id: string, signal: AbortSignal): Promise<number | undefined> {
    try {
      const { headers } = await this.#requests.send({ method: 'HEAD', path: id, signal });
      return Number(headers.get('content-length'));
    } catch (error) {
      if (!(error instanceof Refused && error.status === 404)) throw error;
      // A response to HEAD has no body, which would tell whether the object is missing or the bucket.
      return (await this.read(id, signal))?.length;
    }
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#abort(id, signal);
    await orMissing(this.#requests.send({ method: 'DELETE', path: id, signal }));
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    if (!(error instanceof Refused)) return undefined;
    return error.status === 507 || error.status === 413 || fullCode.test(error.code ?? '') ? 'full' : undefined;
  }

  async #writeParts(id: string, upload: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    const numbers = Array.from({ length: Math.ceil(bytes.length / partBytes) }, (_, at) => at + 1);
    const sent = await settleEach(numbers, width, async (number) => {
      signal.throwIfAborted();
      const body = bytes.subarray((number - 1) * partBytes, number * partBytes);
      const path = `${id}?partNumber=${number}&uploadId=${upload}`;
      const { headers } = await this.#requests.send({ method: 'PUT', path, signal, body });
      return `<Part><PartNumber>${number}</PartNumber><ETag>${headers.get('etag') ?? ''}</ETag></Part>`;
    });
    const parts = sent.map((part) => {
      if (part.status === 'rejected') throw part.reason;
      return part.value;
    });
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
    try {
      await this.#requests.send({ method: 'POST', path: `${id}?uploadId=${upload}`, signal, body });
    } catch (error) {
      // The upload is gone if an earlier attempt has completed it, whatever its answer was.
      const isGone = error instanceof Refused && error.status === 404;
      if (!isGone || (await this.size(id, signal)) !== bytes.length) throw error;
    }
  }
}

/** Ignores a 404, which means that the upload was already completed or aborted. */
function unlessGone(error: unknown): void {
  if (!(error instanceof Refused && error.status === 404)) throw error;
}

/** Undefined if the object is missing. A missing bucket is an error. */
async function orMissing(sent: Promise<S3Response>): Promise<S3Response | undefined> {
  try {
    return await sent;
  } catch (error) {
    if (error instanceof Refused && error.status === 404 && (error.code ?? 'NoSuchKey') === 'NoSuchKey')
      return undefined;
    throw error;
  }
}

function uploadIn({ bytes }: S3Response): string {
  const found = /<UploadId>([^<]+)<\/UploadId>/.exec(Buffer.from(bytes).toString())?.[1];
  if (found === undefined) throw new Refused(200, '<Code>it names no UploadId</Code>');
  return encodeURIComponent(found);
}
