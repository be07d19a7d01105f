import type { ServerAnswer, ServerCall } from './calls.ts';
import type { ObjectServerCore } from './object-server-core.ts';

/** Calls that the core handles synchronously. The others wait, copy bytes between servers, or concern the server itself. */
export type CoreCall = Exclude<
  ServerCall,
  { readonly op: 'wait' | 'copy' | 'hold' | 'hello' | 'stats' | 'memory' | 'share' | 'get' | 'clone' }
>;

/**
 * Applies a call to the object server's core, and returns its answer.
 * @throws StoreError
 */
export function perform(core: ObjectServerCore, call: CoreCall, now: number): ServerAnswer {
  switch (call.op) {
    case 'put':
      core.put(call.id, call.bytes, call, now);
      return undefined;
    case 'stat':
      return core.size(call.id);
    case 'evict':
      core.evict(call.id);
      return undefined;
    case 'own':
      core.own(call.id, call.token, call.ms, now);
      return undefined;
    case 'renew':
      core.renew(call.id, call.token, call.ms, now);
      return undefined;
    case 'release':
      core.release(call.id, call.token);
      return undefined;
    case 'drop':
      core.drop(call.id, call.token);
      return undefined;
    case 'move':
      core.move(call.id, call.token, call.to, call.ms, now);
      return undefined;
    case 'borrow':
      core.borrow(call.id, call.token, call.borrower, call, now);
      return undefined;
    case 'return':
      core.giveBack(call.id, call.borrower);
      return undefined;
    case 'update':
      core.update(call.id, call.token, call.bytes);
      return undefined;
    case 'lease':
      core.lease(call.lease, call.ms, now);
      return undefined;
    case 'extend':
      core.extend(call.lease, call.ms, now);
      return undefined;
    case 'attach':
      core.attach(call.lease, call.id);
      return undefined;
    case 'end':
      core.end(call.lease);
      return undefined;
    case 'promise':
      core.promise(call.id, call, now);
      return undefined;
    case 'reject':
      core.reject(call.id, call.reason);
      return undefined;
  }
}
