import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { CallHandler } from '../src/server/call-handler.ts';
import { memoryPorts } from './memory-port.ts';
import { ServerConnector } from '../src/server/server-connector.ts';
import { Store } from '../src/store.ts';
import { Owners } from '../src/owned/owners.ts';

const instance = '0000000000000001';

/** One server, and processes that use it; one that is dead renews nothing. */
export function oneServer(budget = 2 ** 20) {
  const clock = virtualClock();
  const callHandler = new CallHandler({ budget, whenFull: 'refuse', clock });
  let seed = 0;
  const process = () => {
    let dead = false;
    const own = { ...clock, after: (ms: number, fire: () => void) => clock.after(ms, () => void (dead || fire())) };
    const ports = memoryPorts(new Map([[instance, callHandler]]), instance);
    const config = { kind: 'server', name: 'server' };
    const connector = new ServerConnector({
      config,
      largest: 2 ** 20,
      clock,
      entropy: seededEntropy((seed += 1)),
      ports,
    });
    const store = new Store({ name: 'things', connector, clock: own });
    return { store, owners: new Owners(store), die: () => void (dead = true) };
  };
  return { clock, process, objects: () => callHandler.stats().objects };
}
