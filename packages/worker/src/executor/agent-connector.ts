// The connector behind a job's store: it sends each operation to the agent, which holds the node's objects.

import { systemEntropy } from '@muster/rexi';
import type { ByteStore, ObjectKey } from '@muster/store';
import { formatObjectKey, IdSource, objectOverhead, parseObjectKey, referencesIn } from '@muster/store';

/**
 * The operations with which a job's store asks the agent. Keys are UTF-8.
 *
 * | operation | payload | answer |
 * | --- | --- | --- |
 * | `put` | the object | budget (u48, big-endian) and its key |
 * | `keep` | an ID that the job created, 22 characters, and an object within its budget | budget |
 * | `refer` | keys, one per line: of an object, and of the objects that its value refers to | nothing |
 * | `get` | a key | 1 and the object, or 0 if it does not exist |
 * | `getIn` | a timeout in ms (u48, big-endian) and a key | the same |
 * | `exists` | a key | 1 or 0 |
 * | `evict` | a key | nothing |
 * | `keepFile`, `fetchFile` | a `FileCommand` as JSON | the file's key; nothing |
 *
 * The budget is the number of additional bytes that the agent has reserved for objects of this job, with
 * `objectOverhead` for each. Objects within the budget cannot be refused, and the messages of a job stay in order, so
 * nobody waits for the answer to `keep`.
 *
 * A failed answer is the UTF-8 text `code: message`, with the store's error code if there is one.
 */
export type StoreOperation = 'put' | 'keep' | 'refer' | 'get' | 'getIn' | 'exists' | 'evict';

/** The path lies in the job's `tmpDir`. `budget`: the bytes that all kept files of the node may have. */
export type FileCommand = { readonly path: string } & ({ readonly budget: number } | { readonly key: string });

/** Sends an operation to the agent. Rejects with its error. */
export type Ask = (operation: StoreOperation, payload: Uint8Array) => Promise<Uint8Array>;

/** The job that uses the store. */
export interface Asker {
  /** Bytes that are reserved for its objects. */
  room: number;
}

/**
 * The node's store for an executor, which has no connections of its own. `asker` returns the job for which `ask` sends,
 * or undefined if that job is ending, because nothing more is stored for it then.
 */
export function agentConnector(ask: Ask, asker: () => Asker | undefined): ByteStore {
  const ids = new IdSource(systemEntropy);
  /** Any key of this node. */
  let known: ObjectKey | undefined;
  const put = async (bytes: Uint8Array, job: Asker | undefined): Promise<string> => {
    const answer = await ask('put', bytes);
    const key = text(answer.subarray(6));
    // Without a budget, the key may belong to another node: the one that has the caller of an actor's message.
    if (budgetIn(answer) > 0) known ??= parseObjectKey(key);
    if (job) job.room += budgetIn(answer);
    return key;
  };
  const keep = async (bytes: Uint8Array): Promise<string> => {
    const job = asker();
    const cost = bytes.length + objectOverhead;
    if (job === undefined || known === undefined || cost > job.room) return put(bytes, job);
    job.room -= cost;
    const id = ids.next();
    ask('keep', Buffer.concat([Buffer.from(id), bytes])).then(
      (answer) => void (job.room += budgetIn(answer)),
      ignoreError,
    );
    return formatObjectKey({ ...known, id, size: bytes.length });
  };
  const ignoreError = (): void => undefined; // Its job has ended, and so have its objects.
  return {
    name: 'agent',
    keepsReferences: true,
    async put(bytes) {
      const key = await keep(bytes);
      const others = referencesIn(bytes);
      // This must arrive before the job can pass on its key, so that the receiver also gets these objects.
      if (others.length > 0) ask('refer', Buffer.from([key, ...others].join('\n'))).catch(ignoreError);
      return key;
    },
    async get(key) {
      const answer = await ask('get', Buffer.from(key));
      // The bytes are a view of the socket's buffer.
      return answer[0] === 1 ? Uint8Array.prototype.slice.call(answer, 1) : undefined;
    },
    exists: async (key) => (await ask('exists', Buffer.from(key)))[0] === 1,
    evict: async (key) => void (await ask('evict', Buffer.from(key))),
    close: async () => undefined,
  };
}

function budgetIn(answer: Uint8Array): number {
  return Buffer.from(answer.buffer, answer.byteOffset, 6).readUIntBE(0, 6);
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString();
}
