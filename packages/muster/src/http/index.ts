// The entry `muster/http`: helpers that stream rows to HTTP clients, and stop jobs when a client disconnects.
export { fromRequest } from './request.ts';
export type { HttpRequest } from './request.ts';
export { sendNdjson, sendSse } from './send.ts';
export type { HttpReply, HttpResponse } from './send.ts';
export { ndjsonResponse, sseResponse } from './response.ts';
export type { NdjsonOptions, SseOptions } from './format.ts';
export type { Rows } from './rows.ts';
