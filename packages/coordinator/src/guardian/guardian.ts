// The I/O shell of a guardian: dials the nodes, feeds their messages to `GuardianCore`, and performs its effects.
import type { Clock, Entropy, Timer } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Constants, Identity, Keyring, Link, Transport } from '@muster/rexi';
import { backoff, chance, Channel, CloseCode, constants as tableOf } from '@muster/rexi';
import { Dials, urgency } from '../limits/dials.ts';
import type { GuardianEffect } from './guardian-core.ts';
import { GuardianCore } from './guardian-core.ts';
import type { Begin, FromGuardian, ToGuardian } from './pipe.ts';

export interface GuardianOptions {
  readonly begin: Begin;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
  /** That of the transport. @internal */
  readonly keyring?: Keyring;
  /** Sends a line to the coordinator. */
  readonly say: (message: FromGuardian) => void;
  /** Ends the process after everything was sent. */
  readonly exit: (code: 0 | 3) => void;
}

type Dial = Extract<GuardianEffect, { do: 'dial' }>;

/** A link that ended within this time, in ms, counts as a failed attempt. */
const minLinkMs = 2_000;

/**
 * Runs `GuardianCore`: links to the nodes, dials again until they are fenced, and calls `tick` at each heartbeat
 * interval. In production it has its own process. In simulations it runs in the test's process.
 */
export class Guardian {
  readonly #options: GuardianOptions;
  readonly #identity: Identity;
  readonly #secret: Uint8Array;
  readonly #constants: Constants;
  readonly #core: GuardianCore;
  readonly #dials: Dials;
  readonly #channels: Map<string, Channel> = new Map();
  /** Addresses that are dialled although they have a link, because it is quiet. */
  readonly #replacing: Set<string> = new Set();
  readonly #over = new AbortController();
  #tick: Timer | undefined;
  #nextAddress = 0;

  constructor(options: GuardianOptions) {
    const { begin, clock } = options;
    const { id, incarnation, seed, secret, number } = begin;
    this.#options = options;
    this.#constants = tableOf(begin.constants);
    this.#identity = { role: 'guardian', id, incarnation, seed: Buffer.from(seed, 'base64') };
    this.#secret = Buffer.from(secret, 'base64');
    this.#dials = new Dials(options.transport);
    this.#core = new GuardianCore(this.#constants, number, clock.now());
    this.#scheduleTick();
  }

  told(message: ToGuardian): void {
    if (message.do === 'secrets')
      return this.#options.keyring?.set(message.secrets.map((one) => Buffer.from(one, 'base64')));
    this.#perform(this.#core.told(message, this.#options.clock.now()));
  }

  pipeEnded(): void {
    this.#perform(this.#core.pipeEnded(this.#options.clock.now()));
  }

  /** Ends at once without sending anything, like SIGKILL. */
  abort(reason: string): void {
    this.#over.abort();
    this.#tick?.cancel();
    for (const channel of this.#channels.values()) channel.abort(reason);
  }

  #scheduleTick(): void {
    const { clock } = this.#options;
    this.#tick = clock.after(this.#constants.heartbeat, () => {
      this.#scheduleTick();
      this.#perform(this.#core.tick(clock.now()));
    });
  }

  #perform(effects: readonly GuardianEffect[]): void {
    for (const effect of effects) {
      if (this.#over.signal.aborted) return;
      if (effect.do === 'dial') void this.#dial(effect);
      else if (effect.do === 'send') this.#channels.get(effect.address)?.send(effect.message);
      else if (effect.do === 'drop') this.#drop(effect.address);
      else if (effect.do === 'hang-up')
        this.#channels.get(effect.address)?.close(CloseCode.normal, 'another node was expected');
      else if (effect.do === 'say') this.#options.say(effect.message);
      else this.#exit(effect.code);
    }
  }

  async #dial(to: Dial, attempt = 0): Promise<void> {
    const { address } = to;
    if (this.#over.signal.aborted) return;
    try {
      this.#use(to, await this.#reach(address, attempt === 0 ? urgency.first : urgency.again), attempt);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#dialLater(to, attempt + 1);
    }
  }

  #reach(address: string, priority: number): Promise<Link> {
    const { connect: timeout } = this.#constants;
    const { id, addresses, isNeeded: urgent } = this.#core.targetOf(address);
    const next = addresses[this.#nextAddress++ % addresses.length] ?? address;
    const { signal } = this.#over;
    const who = { identity: this.#identity, secret: this.#secret, ...(id !== undefined && { expect: id }) };
    return this.#dials.dial(next, { ...who, timeout, signal, urgent }, priority);
  }

  #use(to: Dial, link: Link, attempt: number): void {
    const { address } = to;
    if (this.#over.signal.aborted) return link.abort('the guardian has ended');
    if (!this.#core.wants(address)) return link.abort('nothing can run there any more');
    const before = this.#channels.get(address);
    if (before?.works === true) return link.abort('the previous link works again');
    this.#channels.set(address, this.#newChannel(to, link, attempt));
    before?.abort('another link replaces it');
    this.#perform(this.#core.linked(address, link.peer.id));
  }

  /**
   * Makes another link beside a quiet one. If a network was cut, TCP may wait for seconds before it tries again, and so
   * would the fence of a coordinator that dies meanwhile.
   */
  async #replace(to: Dial): Promise<void> {
    const { address } = to;
    if (this.#replacing.has(address)) return;
    this.#replacing.add(address);
    try {
      this.#use(to, await this.#reach(address, urgency.again), 0);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error; // The next heartbeat tries again.
    } finally {
      this.#replacing.delete(address);
    }
  }

  #newChannel(to: Dial, link: Link, attempt: number): Channel {
    const { clock } = this.#options;
    const began = clock.now();
    const { address } = to;
    const channel: Channel = new Channel(link, {
      clock,
      constants: this.#constants,
      handler: {
        message: (message) => {
          if (message.type === 'heartbeat' && chance(clock, 'renewal-skipped', 0.1)) return;
          this.#perform(this.#core.heard(address, message, clock.now()));
        },
        quiet: () => void this.#replace(to),
        ended: ({ by, code }) => {
          if (this.#channels.get(address) !== channel) return; // Another link has replaced it.
          this.#channels.delete(address);
          this.#core.unlinked(address);
          if (by === 'peer' && code === CloseCode.replaced) this.#perform(this.#core.replaced(address));
          if (by === 'peer' && code === CloseCode.goAway) this.#perform(this.#core.nodeGone(address, clock.now()));
          // A link that ended early counts as a failed attempt.
          this.#dialLater(to, clock.now() - began < minLinkMs ? attempt + 1 : 0);
        },
      },
    });
    return channel;
  }

  #dialLater(to: Dial, attempt: number): void {
    const wanted = (): boolean => !this.#over.signal.aborted && this.#core.redials(to.address);
    if (!wanted()) return;
    const { clock, entropy } = this.#options;
    clock.after(backoff(attempt, entropy), () => wanted() && void this.#dial(to, attempt));
  }

  #drop(address: string): void {
    const channel = this.#channels.get(address);
    this.#channels.delete(address);
    channel?.close(CloseCode.normal, 'nothing of this coordinator can run there any more');
  }

  #exit(code: 0 | 3): void {
    this.#over.abort();
    this.#tick?.cancel();
    for (const channel of this.#channels.values()) channel.close(CloseCode.normal, 'the guardian has finished');
    this.#options.clock.soon(() => this.#options.exit(code));
  }
}
