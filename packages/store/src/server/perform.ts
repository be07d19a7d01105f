import type { ServerAnswer, ServerCall } from './calls.ts';
import type { Keeper } from './keeper.ts';

/**
 * Calls that the keeper handles synchronously. The others wait, copy bytes between servers, or concern the server
 * itself.
 */
export type KeeperCall = Exclude<
  ServerCall,
  { readonly op: 'wait' | 'copy' | 'hold' | 'hello' | 'stats' | 'memory' | 'share' | 'get' | 'clone' }
>;

/** Applies a call to a keeper. @throws StoreError */
export function perform(keeper: Keeper, call: KeeperCall, now: number): ServerAnswer {
  switch (call.op) {
    case 'put':
      keeper.put(call.id, call.bytes, call, now);
      return undefined;
    case 'stat':
      return keeper.size(call.id);
    case 'evict':
      keeper.evict(call.id);
      return undefined;
    case 'own':
      keeper.own(call.id, call.token, call.ms, now);
      return undefined;
    case 'renew':
      keeper.renew(call.id, call.token, call.ms, now);
      return undefined;
    case 'release':
      keeper.release(call.id, call.token);
      return undefined;
    case 'drop':
      keeper.drop(call.id, call.token);
      return undefined;
    case 'move':
      keeper.move(call.id, call.token, call.to, call.ms, now);
      return undefined;
    case 'borrow':
      keeper.borrow(call.id, call.token, call.borrower, call, now);
      return undefined;
    case 'return':
      keeper.giveBack(call.id, call.borrower);
      return undefined;
    case 'update':
      keeper.update(call.id, call.token, call.bytes);
      return undefined;
    case 'lease':
      keeper.lease(call.lease, call.ms, now);
      return undefined;
    case 'extend':
      keeper.extend(call.lease, call.ms, now);
      return undefined;
    case 'attach':
      keeper.attach(call.lease, call.id);
      return undefined;
    case 'end':
      keeper.end(call.lease);
      return undefined;
    case 'promise':
      keeper.promise(call.id, call, now);
      return undefined;
    case 'reject':
      keeper.reject(call.id, call.reason);
      return undefined;
  }
}
