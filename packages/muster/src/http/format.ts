// The formats in which rows are sent over HTTP.
import { ClusterError } from '@muster/base';

/** How rows are written as text. */
export interface Format<Row> {
  readonly headers: Readonly<Record<string, string>>;
  readonly row: (row: Row) => string;
  /** After the last row. */
  readonly end: (rows: number) => string;
  /** In place of `end` if the rows end only because the service does. Default: `end`. */
  readonly interrupted?: string;
  /** Sent if reading fails. Undefined: the body is cut off, which clients notice. */
  readonly failure?: (error: unknown) => string;
  /** `text` is sent after `ms` milliseconds without a row. */
  readonly idle?: { readonly ms: number; readonly text: string };
}

/** Options of `sendNdjson` and `ndjsonResponse`. */
export interface NdjsonOptions<Row> {
  /** A row as one line of text. Default: JSON, with a bigint as a number, or as a string if a client would round it. */
  readonly stringify?: (row: Row) => string;
}

/** Options of `sendSse` and `sseResponse`. */
export interface SseOptions<Row> {
  /** A row as text. Default: JSON, with a bigint as a number, or as a string if a client would round it. */
  readonly stringify?: (row: Row) => string;
  /** The name of the event for each row. Default: none; browsers call that `message`. */
  readonly event?: string;
  /** The id of a row. A browser that reconnects sends the last one as `Last-Event-ID`. Default: none. */
  readonly id?: (row: Row) => string | number;
  /** Milliseconds without a row after which a comment keeps the connection open through proxies. Default 15,000. */
  readonly heartbeat?: number;
}

/** One JSON value a line. */
export function ndjson<Row>({ stringify = json }: NdjsonOptions<Row>): Format<Row> {
  return {
    headers: { 'content-type': 'application/x-ndjson; charset=utf-8' },
    row: (row) => `${stringify(row)}\n`,
    end: () => '',
  };
}

/**
 * Server-sent events: one for each row, then `end` with the number of rows, or `failed` with `code` and `retryable`.
 * The rest of an error is for logs, not for clients. After an interruption neither is sent, so that a browser
 * reconnects.
 */
export function sse<Row>({ stringify = json, event, id, heartbeat = 15_000 }: SseOptions<Row>): Format<Row> {
  const name = event === undefined ? '' : `event: ${oneLine('event', event)}\n`;
  const data = (text: string): string => `data: ${text.replaceAll(/\r\n|\r|\n/g, '\ndata: ')}\n\n`;
  return {
    headers: {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-cache, no-transform',
      'x-accel-buffering': 'no',
    },
    row: (row) => `${name}${id === undefined ? '' : `id: ${oneLine('id', id(row))}\n`}${data(stringify(row))}`,
    end: (rows) => `event: end\n${data(JSON.stringify({ rows }))}`,
    interrupted: ':\n\n',
    failure: (error) => {
      const { code, retryable } = error instanceof ClusterError ? error : { code: 'failed', retryable: false };
      return `event: failed\n${data(JSON.stringify({ code, retryable }))}`;
    },
    idle: { ms: heartbeat, text: ':\n\n' },
  };
}

function json(value: unknown): string {
  try {
    return JSON.stringify(value) ?? 'null';
  } catch {
    // A replacer would slow down all other rows.
    return JSON.stringify(value, (_, item: unknown) => (typeof item === 'bigint' ? exactly(item) : item));
  }
}

const exactly = (n: bigint): number | string => (Number.isSafeInteger(Number(n)) ? Number(n) : String(n));

/** Rejects line breaks, which would begin another field of the event. */
function oneLine(what: string, text: string | number): string {
  if (/[\r\n\0]/.test(String(text))) throw new ClusterError('bad_options', `The ${what} of an event is one line.`);
  return String(text);
}
