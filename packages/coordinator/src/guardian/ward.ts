// The inside of the guardian process: runs one `Guardian` for each coordinator incarnation of the parent process.
import { onAbort } from '@muster/base';
import { Keyring, type OpenWaiting, type WsOptions } from '@muster/rexi';
import type { Socket } from 'node:net';
import type { GuardianOptions } from './guardian.ts';
import { Guardian } from './guardian.ts';
import type { FromProcess, ToProcess } from './pipe.ts';

export interface WardOptions extends Pick<GuardianOptions, 'clock' | 'entropy'> {
  readonly transportFor: (options: WsOptions) => GuardianOptions['transport'];
  readonly say: (line: FromProcess) => void;
  /** No guardian is left, and no more will be added. */
  readonly exit: () => void;
}

/** Creates and ends the guardians, and routes messages and connections to them. */
export class Guardians {
  readonly #options: WardOptions;
  readonly #guardians: Map<number, Guardian> = new Map();
  /** The connections that the coordinators' process was asked for. */
  readonly #wanted: Map<number, (socket: Socket | undefined) => void> = new Map();
  #asks = 0;
  #hasEnded = false;

  constructor(options: WardOptions) {
    this.#options = options;
  }

  readonly handle = ([number, message]: ToProcess): void => {
    if (message.do === 'begin') return void this.#guardians.set(number, this.#begin(number, message));
    const guardian = this.#guardians.get(number);
    if (message.do !== 'abort') return guardian?.told(message);
    guardian?.abort('its coordinator has replaced it');
    this.#gone(number);
  };

  /** A requested connection has arrived, and is closed if it is no longer needed. Undefined: it ended on its way. */
  readonly given = (ask: number, socket: Socket | undefined): void => {
    const take = this.#wanted.get(ask);
    this.#wanted.delete(ask);
    if (take === undefined) socket?.destroy();
    else take(socket);
  };

  /** The coordinators' process has ended, or needs no more guardians. */
  readonly pipeEnded = (): void => {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    for (const guardian of this.#guardians.values()) guardian.pipeEnded();
    if (this.#guardians.size === 0) this.#options.exit();
  };

  #begin(number: number, begin: GuardianOptions['begin']): Guardian {
    const { clock, entropy, transportFor, say } = this.#options;
    const keyring = new Keyring<Uint8Array>([Buffer.from(begin.secret, 'base64')]);
    const openWaiting: OpenWaiting = (name, lost) => this.#open(number, name, lost);
    return new Guardian({
      keyring,
      begin,
      clock,
      entropy,
      transport: transportFor({ clock, entropy, tls: begin.tls, keyring, openWaiting }),
      say: (message) => say([number, message]),
      exit: () => this.#gone(number),
    });
  }

  /** Nodes that dial the service cannot be reached from here, so the coordinators' process hands over a connection. */
  #open(number: number, name: string, lost: AbortSignal): Promise<Socket> {
    const { say } = this.#options;
    const ask = (this.#asks += 1);
    return new Promise((resolve, reject) => {
      const leave = onAbort(lost, () => {
        this.#wanted.delete(ask);
        say([number, { is: 'wants-no-more', ask }]);
        reject(lost.reason as Error);
      });
      this.#wanted.set(ask, (socket) => {
        leave();
        if (socket === undefined) reject(new Error('the connection ended before it was handed over'));
        else resolve(socket);
      });
      say([number, { is: 'wants', ask, name }]);
    });
  }

  #gone(number: number): void {
    this.#guardians.delete(number);
    this.#options.say([number, { is: 'gone' }]);
    if (this.#hasEnded && this.#guardians.size === 0) this.#options.exit();
  }
}
