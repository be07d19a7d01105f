import type { Listener, ServiceDial, ServiceDialOptions } from '@muster/rexi';
import type { Log } from '../log/log.ts';

type Report = Parameters<NonNullable<ServiceDialOptions['report']>>[0];

/** Dials the services that cannot dial this node, and logs when one becomes reachable or unreachable. */
export class DialledServices {
  readonly #dials: readonly ServiceDial[];
  readonly #log: Log;
  /** The last error message for each address. Empty: the address is reachable. */
  readonly #troubles: Map<string, string> = new Map();

  constructor(listener: Pick<Listener, 'dial'>, services: readonly string[], log: Log) {
    this.#log = log;
    const report = (state: Report): void => this.#report(state);
    this.#dials = services.flatMap((service) => listener.dial?.(service, { report }) ?? []);
  }

  /** Dials again without delay. Called when links are silent, since the services probably need new ones. */
  hurry(): void {
    for (const dial of this.#dials) dial.hurry();
  }

  close(): void {
    for (const dial of this.#dials) dial.close();
  }

  #report({ address, trouble }: Report): void {
    const why = trouble?.message ?? '';
    if (this.#troubles.get(address) === why) return;
    this.#troubles.set(address, why);
    if (trouble === undefined) this.#log.write('info', 'a service can use this node', { service: address });
    else this.#log.write('warn', 'a service cannot be reached', { service: address, why });
  }
}
