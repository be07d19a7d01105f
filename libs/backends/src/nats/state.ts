/**
 * Reads the state of JetStream streams, and complete lists of streams, consumers and subjects, across all their pages.
 */
import type { ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import { BackendError } from '../backend-error.ts';
import type { NatsConnection } from './connection.ts';
import { refusalOf, type ApiError } from './errors.ts';

/** The position of a page in a sorted list. */
interface Paged {
  readonly total?: number;
  /** The maximum number of items in one answer. */
  readonly limit?: number;
  /** The names of those that are left out, because their servers have not answered. */
  readonly missing?: readonly string[];
}

interface Page<T> extends Paged {
  readonly items: readonly T[];
}

/** Whether a stream or consumer has a leader. Without one, any replica answers with what it knows. */
export function hasLeader({ cluster }: ConsumerInfo | StreamInfo): boolean {
  return (cluster?.replicas?.length ?? 0) === 0 || (cluster?.leader ?? '') !== '';
}

/** Fetches the state of a stream from its leader. Without a leader, it fails like the requests that only a leader answers. */
export async function stateOf(nats: NatsConnection, stream: string, question = {}): Promise<StreamInfo & Paged> {
  const info = await answerTo<StreamInfo>(nats, `STREAM.INFO.${stream}`, question);
  if (hasLeader(info)) return info;
  throw refusalOf({ code: 503, err_code: 10_008, description: `the stream ${stream} has no leader` });
}

/** The subjects of a stream that have messages. `ask` may repeat each request. */
export function subjectsOf(
  nats: NatsConnection,
  stream: string,
  filter: string,
  ask: <T>(send: () => Promise<T>) => Promise<T> = (send) => send(),
): Promise<string[]> {
  return wholeList(`the subjects of ${stream}`, String, async (offset) => {
    const info = await ask(() => stateOf(nats, stream, { subjects_filter: filter, offset }));
    return { ...info, items: Object.keys(info.state.subjects ?? {}) };
  });
}

/** The streams that take some of these subjects. */
export function streamsOf(nats: NatsConnection, subject: string): Promise<StreamInfo[]> {
  return wholeList<StreamInfo>(
    'the streams',
    ({ config }) => config.name,
    async (offset) => {
      const page = await answerTo<{ streams?: StreamInfo[] }>(nats, 'STREAM.LIST', { subject, offset });
      return { ...page, items: page.streams ?? [] };
    },
  );
}

export function consumersOf(nats: NatsConnection, stream: string): Promise<ConsumerInfo[]> {
  return wholeList<ConsumerInfo>(
    `the consumers of ${stream}`,
    ({ name }) => name,
    async (offset) => {
      const page = await answerTo<{ consumers?: ConsumerInfo[] }>(nats, `CONSUMER.LIST.${stream}`, { offset });
      const items = page.consumers ?? [];
      // One whose servers are known to be away is there without a name, as if it had read nothing. That may last, and callers see it.
      return { ...page, items, ...(items.some(({ name }) => name === '') && { missing: [] }) };
    },
  );
}

/**
 * Fetches all pages of a list. The pages overlap, since each removal shifts later items. The client's own paging would
 * skip items.
 */
async function wholeList<T>(
  what: string,
  nameOf: (item: T) => string,
  pageAt: (offset: number) => Promise<Page<T>>,
): Promise<T[]> {
  const all = new Map<string, T>();
  for (let offset = 0; ;) {
    const { items, total = 0, limit, missing } = await pageAt(offset);
    if (missing?.length)
      throw new BackendError('unreachable', `${missing[0]}, one of ${what}, is on a server that is away`);
    if (offset > 0 && !items.some((item) => all.has(nameOf(item))))
      throw new BackendError('unreachable', `too many of ${what} were removed while they were listed`);
    for (const item of items) all.set(nameOf(item), item);
    // For consumers, a cluster of 2.9 gives the length of the page as the total.
    if (items.length === 0 || (offset + items.length >= total && items.length !== limit)) return [...all.values()];
    offset += Math.ceil(items.length * 0.9);
  }
}

async function answerTo<T>(nats: NatsConnection, api: string, question: object): Promise<T & Paged> {
  const message = await nats.request(`$JS.API.${api}`, JSON.stringify(question));
  const answer = message.json<T & Paged & { readonly error?: ApiError }>();
  if (answer.error) throw refusalOf(answer.error);
  return answer;
}
