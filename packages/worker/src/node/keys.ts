import { wallClock } from '@muster/base';
import { certificateEnds, followEnds, Keyring, type Clock, type Listener } from '@muster/rexi';
import type { Log } from '../log/log.ts';
import type { BaseNodeOptions } from './options.ts';

/** Holds the secrets and certificates of a node, and reports their state. */
export class NodeKeys {
  readonly keyring: Keyring;
  /** Every secret that the node has had, so that all can be hidden from jobs. */
  readonly secrets: string[] = [];
  readonly #options: BaseNodeOptions;
  readonly #log: Log;
  #unfollowEnds: (() => void) | undefined;
  #listener: Listener | undefined;
  /**
   * Whether its certificates were ever valid. If so, it stays ready after they expire, since links outlive
   * certificates.
   */
  #wasValid = false;

  constructor(options: BaseNodeOptions, log: Log) {
    this.#options = options;
    this.#log = log;
    this.keyring = Keyring.of(options);
    const hide = (): void => {
      this.secrets.push(...this.keyring.all.map((secret) => Buffer.from(secret).toString()));
      log.withhold?.(this.secrets);
    };
    hide();
    this.keyring.watch(hide);
    this.keyring.watch(() => log.write('info', 'the secrets have changed', { count: this.keyring.all.length }));
  }

  get ends(): ReturnType<typeof certificateEnds> {
    const [own, runner] = [this.#listener?.certificates?.(), this.#options.runnerTls];
    return [...certificateEnds(own), ...certificateEnds(own && runner && { ...own, ...runner }, 'runner')];
  }

  /** Why the node is not ready. */
  get trouble(): string | undefined {
    this.#wasValid ||= this.ends.every(([, end]) => end * 1_000 > wallClock());
    return this.#wasValid ? undefined : 'A certificate has expired.';
  }

  /** Follows the file of the secret, and warns daily in a certificate's last week, until the returned function is called. */
  follow(listener: Listener, clock: Clock): () => void {
    this.#listener = listener;
    this.certificatesLoaded(clock);
    const unfollow = this.keyring.follow((error) => this.#logUnchanged(error));
    return () => (this.#unfollowEnds?.(), unfollow());
  }

  certificatesLoaded(clock: Clock): void {
    const level = this.trouble ? 'error' : 'warn';
    const tell = (text: string): void => this.#log.write(level, text);
    this.#unfollowEnds?.();
    this.#unfollowEnds = followEnds(clock, () => this.ends, tell);
  }

  /**
   * Reads the secret's file again. An unusable file does not fail the reload: it may have been removed after the start.
   */
  reload(): void {
    try {
      this.keyring.reload();
    } catch (error) {
      this.#logUnchanged(error as Error);
    }
  }

  #logUnchanged({ message: why, cause }: Error): void {
    const isRemoved = (cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
    this.#log.write(isRemoved ? 'debug' : 'warn', 'the secrets stay as they are', { why });
  }
}
