/** Processes on virtual time, with what the protocol promises of their sessions and no more. */
import { ClusterError, pause, type Clock } from '@muster/base';
import type { CallOptions, RequestPlan } from '@muster/coordinator';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import type { EngineCluster } from '../../src/run/job-calls.ts';
import { thisProcess } from '../../src/run/presence.ts';
import { WakeUp } from '../../src/wake-up.ts';
import type { Machine, Net } from './machines.ts';
import { whenAborted } from './machines.ts';

type Code = ClusterError['code'];

const never: AbortSignal = new AbortController().signal;

const failure = (code: Code): ClusterError => new ClusterError(code, `The simulation says ${code}.`);

/** The way between a process and a node. What is sent waits while it is cut, and ends with its session. */
class Link {
  readonly node: Machine;
  readonly #from: Process;
  #cuts: number = 0;
  #outages: number = 0;
  /** The session as each side knows it. */
  there: AbortController = new AbortController();
  here: AbortController = new AbortController();

  constructor(from: Process, node: Machine) {
    this.#from = from;
    this.node = node;
  }

  get isUp(): boolean {
    return !this.here.signal.aborted;
  }

  cut(ms: number): void {
    const { clock, between } = this.#from.net;
    const { here, there } = this;
    const outage = this.#cuts === 0 ? (this.#outages += 1) : this.#outages;
    const isStill = (): boolean => this.#cuts > 0 && outage === this.#outages;
    this.#cuts += 1;
    // The lease counts from the last heartbeat.
    const early = between(0, defaults.heartbeat);
    clock.after(defaults.lease - early, () => isStill() && there.abort('lease_lost'));
    clock.after(surelyDeadAfter(defaults) - early, () => isStill() && this.#from.soon(() => this.end(here, 'down')));
    clock.after(ms, () => {
      this.#cuts -= 1;
      this.look('lease_lost');
    });
  }

  /** Tells the process of a session that the node has ended, as soon as it can hear that. */
  look(code: Code): void {
    const { here } = this;
    if (this.#cuts === 0 && this.there.signal.aborted) this.#from.soon(() => this.end(here, code));
    this.#from.changed.all();
  }

  end(session: AbortController, code: Code): void {
    if (session.signal.aborted) return;
    session.abort(failure(code));
    void this.#dial();
  }

  async #dial(): Promise<void> {
    const { clock, net } = this.#from;
    do await pause(net.between(1, 1_500), { clock });
    while (this.#cuts > 0 || !this.node.isUp);
    this.there.abort('down');
    [this.here, this.there] = [new AbortController(), new AbortController()];
    this.#from.changed.all();
  }

  /** Resolves when a message of this session has crossed, or never. */
  async cross(there: AbortSignal): Promise<void> {
    const { net, changed } = this.#from;
    await pause(1, { clock: net.clock });
    while (this.#cuts > 0 && !there.aborted) await changed.next(there);
    if (there.aborted) await new Promise(() => undefined);
  }
}

/** A process with a cluster handle. */
export class Process {
  readonly name: string;
  readonly net: Net;
  readonly links: readonly Link[];
  readonly changed: WakeUp = new WakeUp();
  readonly clock: Clock;
  readonly cluster: EngineCluster;
  isDead: boolean = false;
  readonly #born: number;
  /** What waits while the process stands still. */
  #waiting: (() => void)[] | undefined;
  readonly #deaths: Map<string | undefined, () => Promise<void>> = new Map();

  constructor(name: string, net: Net) {
    this.name = name;
    this.net = net;
    this.#born = net.clock.now();
    this.links = net.nodes.map((node) => new Link(this, node));
    this.clock = {
      now: () => net.clock.now(),
      soon: (run) => this.soon(run),
      after: (ms, fire) => {
        let isWanted = true;
        const timer = net.clock.after(ms, () => this.soon(() => isWanted && fire()));
        return { cancel: () => ((isWanted = false), timer.cancel()) };
      },
    };
    this.cluster = {
      call: (job, args, options) => this.#call(job, args, options),
      whenSurelyDead: async (ref) => this.#deaths.get(ref)?.(),
      actor: (_, key) => ({
        call: async (handler, args, { signal } = {}) => {
          for await (const value of this.#message(key, handler, args, signal)) return value;
          throw failure('cancelled');
        },
        stream: (handler, args, { signal } = {}) => this.#message(key, handler, args, signal),
      }),
    };
  }

  get age(): number {
    return this.net.clock.now() - this.#born;
  }

  soon(run: () => void): void {
    if (!this.isDead && this.#waiting?.push(run) === undefined) run();
  }

  /** Its guardian ends its sessions on the nodes that it reaches. */
  kill(): void {
    this.isDead = true;
    for (const link of this.links) void link.cross(link.there.signal).then(() => link.there.abort('fenced'));
  }

  /** As with SIGSTOP. Its guardian vouches for it for a while, and then fences it. */
  freeze(ms: number): void {
    if (this.#waiting !== undefined) return;
    const waiting: (() => void)[] = (this.#waiting = []);
    if (ms > defaults.vouch)
      this.net.clock.after(defaults.vouch, () => {
        for (const link of this.links) {
          const { here, there } = link;
          void link.cross(there.signal).then(() => there.abort('fenced'));
          waiting.push(() => link.end(here, 'fenced'));
        }
      });
    // What arrives meanwhile waits behind the rest: no row of a stream overtakes another.
    const catchUp = (): void => {
      const run = waiting.shift();
      if (run === undefined || this.isDead) return void (this.#waiting = undefined);
      run();
      this.net.clock.after(0, catchUp);
    };
    this.net.clock.after(ms, catchUp);
  }

  /** A request waits for a node for a while. */
  async #linkTo(choose: (up: readonly Link[]) => Link | undefined, signal: AbortSignal): Promise<Link> {
    const over = new AbortController();
    const timer = this.clock.after(2 * defaults.connect, () => over.abort());
    const either = AbortSignal.any([signal, over.signal]);
    for (;;) {
      await new Promise<void>((resolve) => this.soon(resolve));
      const link = either.aborted ? undefined : choose(this.links.filter(({ isUp }) => isUp));
      if (link !== undefined) return (timer.cancel(), link);
      if (either.aborted) throw failure(signal.aborted ? 'cancelled' : 'down');
      await this.changed.next(either);
    }
  }

  /** Sends a request. `answer` runs on the node, until its signal says that the caller or the session is gone. */
  async *#request(
    link: Link,
    signal: AbortSignal,
    answer: (signal: AbortSignal) => AsyncIterable<unknown>,
  ): AsyncGenerator {
    const [here, there] = [link.here.signal, link.there.signal];
    const [stop, arrived] = [new AbortController(), new WakeUp()];
    const inbox: (() => IteratorResult<unknown>)[] = [];
    const receive = (next: (typeof inbox)[number]): void => (inbox.push(next), arrived.all());
    const fail = (error: unknown) => (): never => {
      throw error;
    };
    const reply = async (next: (typeof inbox)[number]): Promise<void> => {
      await link.cross(there);
      this.net.tick();
      this.soon(() => receive(next));
    };
    const serve = async (): Promise<void> => {
      await link.cross(there);
      for await (const value of answer(stop.signal)) await reply(() => ({ value: structuredClone(value) }));
      await reply(() => ({ done: true, value: undefined }));
    };
    const forgets = [
      whenAborted(here, () => receive(fail(here.reason))),
      whenAborted(signal, () => receive(fail(failure('cancelled')))),
    ];
    const forget = whenAborted(there, () => stop.abort(new ClusterError('cancelled', String(there.reason))));
    this.net.tick();
    serve().catch((error: unknown) => reply(fail(error)));
    try {
      for (;;) {
        const next = inbox.shift()?.();
        if (next === undefined) await arrived.next(never);
        else if (next.done === true) return;
        else yield next.value;
      }
    } finally {
      for (const each of forgets) each();
      void link.cross(there).then(() => (stop.abort(), forget()));
    }
  }

  async *#message(key: string, handler: string, args: unknown, signal = new AbortController().signal): AsyncGenerator {
    const link = await this.#linkTo((up) => {
      const node = this.net.placeOf(
        key,
        up.map((each) => each.node),
      );
      return up.find((each) => each.node === node);
    }, signal);
    // All of them are one process for the system.
    const own: unknown = JSON.parse(JSON.stringify(args ?? null).replaceAll(thisProcess(), this.name)) ?? undefined;
    yield* this.#request(link, signal, (stop) => link.node.message(key, handler, own, stop));
  }

  async #call(job: string, args: unknown, options: CallOptions = {}): Promise<unknown> {
    const { signal = new AbortController().signal, explain } = options;
    const copies: { readonly ref: string; readonly node: string }[] = [];
    try {
      const link = await this.#linkTo((up) => up[this.net.between(0, up.length)], signal);
      const [here, there] = [link.here.signal, link.there.signal];
      const ref = `${this.name} ${this.#deaths.size}`;
      let ended: Promise<unknown> = Promise.resolve();
      copies.push({ ref, node: link.node.name });
      this.#deaths.set(ref, async () => {
        const lost = new Promise<void>((resolve) => whenAborted(here, resolve));
        await Promise.race([link.cross(there), lost]);
        await ended.catch(() => undefined);
        await Promise.race([link.cross(there), lost]);
        await new Promise<void>((resolve) => this.soon(resolve));
      });
      const run = (stop: AbortSignal): Promise<unknown> => (ended = this.net.job(job, args, stop, this.name));
      for await (const value of this.#request(link, signal, async function* (stop) {
        yield await run(stop);
      }))
        return value;
      throw failure('cancelled');
    } finally {
      if (typeof explain === 'function') explain({ parts: [{ copies }] } as unknown as RequestPlan);
    }
  }
}
