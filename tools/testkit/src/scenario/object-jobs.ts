// The scripted jobs that put, fetch and drop objects, for the simulation's scenario `objects`.
import { storeCodec } from '@muster/store';
import type { Script, ScriptCall, Step } from '../scripted/script.ts';
import { ObjectRef } from '@muster/store';

const codec = storeCodec({ encode: () => undefined, decode: (key) => key });

/** The object of a job. Its owner is visible in every part of it. */
export function contentOf(ref: string, size: number): string {
  return `${ref}/`.repeat(Math.ceil(size / (ref.length + 1))).slice(0, size);
}

/** Puts an object with the number of characters in the argument, and continues with its key. */
function puts(then: (key: string, call: ScriptCall) => readonly Step[]): Script['steps'] {
  return (call) => [
    {
      do: 'ask',
      operation: 'put',
      payload: codec.encode(contentOf(call.ref, Number(call.args))),
      next: ({ ok, payload }) =>
        ok ? then(text(payload.subarray(6)), call) : [{ do: 'fail', message: text(payload) }],
    },
  ];
}

/** Sends a request about the reference in the argument. Ends with the result of `told`, or with the refusal. */
function asks(operation: 'get' | 'exists' | 'evict', told: (payload: Uint8Array) => unknown): Script['steps'] {
  return ({ args }) => [
    {
      do: 'ask',
      operation,
      payload: Buffer.from((args as ObjectRef).key),
      next: ({ ok, payload }) => [{ do: 'end', value: ok ? told(payload) : { refused: codeOf(payload) } }],
    },
  ];
}

/** The code of a refusal that the agent has packed. */
function codeOf(refusal: Uint8Array): string {
  return String((JSON.parse(text(refusal)) as { code?: unknown }).code);
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

/** Jobs that create objects and use those of others. */
export const objectJobs: Readonly<Record<string, Script>> = {
  put: { steps: puts((key, { ref }) => [{ do: 'end', value: [new ObjectRef(key), ref], keys: [key] }]) },
  /** Its object ends with the job, although the caller gets the key. */
  putForOneself: { steps: puts((key, { ref }) => [{ do: 'end', value: [new ObjectRef(key), ref] }]) },
  fetch: { steps: asks('get', (payload) => ({ content: codec.decode(payload.subarray(1), false) })) },
  has: { steps: asks('exists', ([there]) => ({ there: there === 1 })) },
  drop: { steps: asks('evict', () => ({ dropped: true })) },
};
