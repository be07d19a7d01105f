// A weaker guardian for the protocol variants of `muster-sim --variants`: it kills jobs one by one instead of fencing.
import { internals } from '@muster/coordinator/testing';
import { all, override } from '../planted/breaking.ts';

const { GuardianCore } = internals;
type Core = InstanceType<typeof GuardianCore>;
type Effects = ReturnType<Core['tick']>;

/** A guardian that knows references instead of an incarnation, and kills jobs one by one. */
class JobByJob {
  readonly #saysOnce: boolean;
  /** Counters up to this one may have been cast. */
  to = 0;
  readonly #linked: Set<string> = new Set();
  readonly #known: Set<string> = new Set();
  readonly #gone: Set<string> = new Set();
  #since: number | undefined;

  constructor(saysOnce: boolean) {
    this.#saysOnce = saysOnce;
  }

  get isKilling(): boolean {
    return this.#since !== undefined;
  }

  knows(address: string): void {
    this.#known.add(address);
  }

  linked(address: string): Effects {
    this.#linked.add(address);
    return this.isKilling && !this.#saysOnce && !this.#gone.has(address) ? this.#kill(address) : [];
  }

  unlinked(address: string): void {
    this.#linked.delete(address);
  }

  begin(now: number): Effects {
    this.#since ??= now;
    return [...[...this.#linked].flatMap((address) => this.#kill(address)), ...this.#leave()];
  }

  killed(address: string): Effects {
    this.#gone.add(address);
    return this.#leave();
  }

  /** Gives up and exits if some nodes were unreachable for too long. */
  tick(now: number): Effects {
    return now - (this.#since ?? now) > (this.#saysOnce ? patience : 6 * patience) ? [{ do: 'exit', code: 3 }] : [];
  }

  #kill(address: string): Effects {
    const counters = Array.from({ length: this.to }, (_, i) => i + 1);
    return [{ do: 'send', address, message: { type: 'kill', confirm: 1, grace: 0, counters } }];
  }

  #leave(): Effects {
    return this.#gone.size < this.#known.size ? [] : [{ do: 'exit', code: 0 }];
  }
}

/** The duration of a lease in ms. */
const patience = 7_000;

export interface JobByJobOptions {
  /** Whether it kills when the coordinator releases it. Default: true. False: the kills should have come before. */
  readonly killsOnRelease?: boolean;
  /** Whether a kill is lost with its link. Default: false, so it is sent again. */
  readonly saysOnce?: boolean;
}

/** Guardians kill the registered references at every node instead of fencing the incarnation. */
export function guardiansKillJobByJob({ killsOnRelease = true, saysOnce = false }: JobByJobOptions = {}): () => void {
  const guardians = new WeakMap<Core, JobByJob>();
  const of = (core: Core): JobByJob => {
    const known = guardians.get(core) ?? new JobByJob(saysOnce);
    guardians.set(core, known);
    return known;
  };
  const { prototype } = GuardianCore;
  return all(
    override(prototype, 'told', function (real, message, now) {
      const mine = of(this);
      if (message.do === 'block') mine.to = Math.max(mine.to, message.to);
      if (message.do === 'node') mine.knows(message.address);
      if (message.do !== 'release') return real(message, now);
      return killsOnRelease ? mine.begin(now) : [{ do: 'exit', code: 0 }];
    }),
    override(prototype, 'pipeEnded', function (_real, now) {
      return of(this).begin(now);
    }),
    override(prototype, 'linked', function (real, address, id) {
      return [...real(address, id), ...of(this).linked(address)];
    }),
    override(prototype, 'unlinked', function (real, address) {
      real(address);
      of(this).unlinked(address);
    }),
    override(prototype, 'heard', function (real, address, message, now) {
      const mine = of(this);
      if (!mine.isKilling) return real(address, message, now);
      return message.type === 'killed' ? mine.killed(address) : [];
    }),
    override(prototype, 'tick', function (real, now) {
      const mine = of(this);
      return mine.isKilling ? mine.tick(now) : real(now);
    }),
  );
}
