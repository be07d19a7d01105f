import { StoreError } from '../src/errors.ts';
import type { ServerAnswer, ServerCall, ServerPort } from '../src/server/calls.ts';
import type { CallHandler } from '../src/server/call-handler.ts';
import type { ServerPorts } from '../src/server/server-connector.ts';

/** Connections to servers in this process, by instance. */
export function memoryPorts(desks: ReadonlyMap<string, CallHandler>, home: string): ServerPorts {
  return {
    home: { instance: home, address: undefined },
    to: ({ instance }) => portOf(desks.get(instance), instance),
    close: () => Promise.resolve(),
  };
}

function portOf(callHandler: CallHandler | undefined, instance: string): ServerPort {
  if (callHandler === undefined || callHandler.closed) throw new StoreError('server_gone', { store: instance });
  return {
    instance,
    // oxlint-disable-next-line require-await -- what is thrown at once is a rejection for who asks
    ask: async (call: ServerCall, signal: AbortSignal): Promise<ServerAnswer> => callHandler.answer(call, () => signal),
    close: () => {},
  };
}
