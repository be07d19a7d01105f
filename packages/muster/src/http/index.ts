// The entry `muster/http`: helpers that stream rows and bytes to HTTP clients, and stop jobs when a client disconnects.
export { fromRequest } from './request.ts';
export type { HttpRequest } from './request.ts';
export { sendBytes, sendNdjson, sendSse } from './send.ts';
export type { HttpReply, HttpResponse } from './send.ts';
export { bytesResponse, ndjsonResponse, sseResponse } from './response.ts';
export type { NdjsonOptions, SseOptions } from './format.ts';
export type { Bytes } from './bytes.ts';
export type { Rows } from './rows.ts';
