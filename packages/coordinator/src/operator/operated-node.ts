import type { Clock, Entropy } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Identity, Link, LinkEnd, Message, Peer, Response } from '@muster/rexi';
import { Channel, CloseCode, ValueCodec } from '@muster/rexi';
import type { Dials } from '../limits/dials.ts';
import { ControlRequestLimiter } from '../session/control-request-limiter.ts';
import { lostSession } from '../session/trouble.ts';
import type { ResolvedOptions } from './options.ts';

export interface OperatedNodeOptions {
  readonly address: string;
  readonly about: ResolvedOptions;
  readonly identity: Identity;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly dials: Dials;
  /** Checks the node's identity. Returns an error if the node must not be used. */
  readonly checkPeer: (node: OperatedNode, peer: Peer) => ClusterError | undefined;
}

const codec = new ValueCodec();

/** A link to one node for requests of operators. It is dialled when needed, also after it was lost. */
export class OperatedNode {
  readonly address: string;
  /** Known after the first handshake, and required from then on. */
  id: string | undefined;
  incarnation: string | undefined;
  readonly #options: OperatedNodeOptions;
  readonly #over = new AbortController();
  readonly #gone: (() => void)[] = [];
  #channel: Promise<Channel> | undefined;
  #limiter: ControlRequestLimiter<Response>;

  constructor(options: OperatedNodeOptions) {
    this.#options = options;
    this.address = options.address;
    this.#limiter = new ControlRequestLimiter(options.about.constants.questions);
  }

  /** Whether a link exists or is being opened. */
  get isLinked(): boolean {
    return this.#channel !== undefined;
  }

  /**
   * Resolves when the link is open and the node's name is known.
   * @throws ClusterError `unreachable`, `unauthorized`, `version_mismatch`, `bad_options`
   */
  async link(): Promise<void> {
    await this.#linked();
  }

  /**
   * Sends a request and returns the answer. `held`: how long the node may hold it, in ms, beside the usual timeout.
   * @throws ClusterError like `link`; `timeout`; `down` if the link ends before the answer; `bad_options` if the node
   * refuses the request.
   */
  async ask(name: string, value: unknown, held = 0): Promise<unknown> {
    const packed = value === undefined ? new Uint8Array() : codec.pack(value);
    const channel = await this.#linked();
    const response = await this.#answer(channel, name, packed, held);
    if (!response.ok) throw this.#error('bad_options', String(codec.unpack(response.value)));
    return codec.unpack(response.value);
  }

  /** Resolves when the link has ended, e.g. after a drain. Resolves at once if there is none. */
  whenGone(): Promise<void> {
    return this.#channel === undefined ? Promise.resolve() : new Promise((resolve) => this.#gone.push(resolve));
  }

  close(): void {
    this.#over.abort();
    void this.#channel?.then((channel) => channel.close(CloseCode.normal, 'no more requests')).catch(() => undefined);
  }

  #linked(): Promise<Channel> {
    if (this.#channel !== undefined) return this.#channel;
    const dialling = this.#dial().catch((error: unknown) => {
      if (this.#channel === dialling) this.#channel = undefined;
      // Another node may have this address by now.
      if ((error as ClusterError).detail === 'expect') this.id = undefined;
      throw error;
    });
    this.#channel = dialling;
    return dialling;
  }

  async #dial(): Promise<Channel> {
    const { about, identity, dials, address, checkPeer } = this.#options;
    const { signal } = this.#over;
    if (signal.aborted) throw this.#error('closed', 'The handle was closed.');
    const { credential: secret, constants } = about;
    const expect = this.id === undefined ? {} : { expect: this.id };
    const link = await dials.dial(address, { identity, secret, timeout: constants.connect, signal, ...expect });
    const error = checkPeer(this, link.peer);
    if (error !== undefined) {
      link.abort(error.text);
      throw error;
    }
    this.id = link.peer.id;
    this.incarnation = link.peer.incarnation;
    return this.#openChannel(link);
  }

  #openChannel(link: Link): Channel {
    const { clock, about } = this.#options;
    return new Channel(link, {
      clock,
      constants: about.constants,
      handler: { message: (message) => this.#message(message), ended: (end) => this.#ended(end) },
    });
  }

  #message(message: Message): void {
    if (message.type === 'response') this.#limiter.answered(message.id, message);
  }

  #ended(end: LinkEnd): void {
    this.#channel = undefined;
    const limiter = this.#limiter;
    this.#limiter = new ControlRequestLimiter(this.#options.about.constants.questions);
    limiter.over(lostSession(this.id ?? this.address, end));
    for (const resolve of this.#gone.splice(0)) resolve();
  }

  #answer(channel: Channel, name: string, value: Uint8Array, held: number): Promise<Response> {
    const { clock, about } = this.#options;
    const timeout = about.timeout + held;
    return this.#limiter.answerTo({
      clock,
      timeout,
      send: (id) => channel.send({ type: 'request', id, name, value }),
      late: () => this.#error('timeout', `No answer to "${name}" within ${timeout} ms.`),
    });
  }

  #error(code: 'bad_options' | 'timeout' | 'closed', text: string): ClusterError {
    return new ClusterError(code, text, { node: this.id ?? this.address });
  }
}
