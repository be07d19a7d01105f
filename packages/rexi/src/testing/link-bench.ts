// The harness and helpers of the link suite (link-suite.ts), which tests every transport in the same way.
import { newIdentity } from '../handshake/identity.ts';
import type { Underlay } from '../handshake/certificate.ts';
import type { CredentialHeaders, HandshakeAnswer } from '../handshake/client.ts';
import type {
  DialOptions,
  Entropy,
  Identity,
  Link,
  LinkEnd,
  LinkHandler,
  Listener,
  ListenOptions,
  Transport,
} from '../seams.ts';

/** The harness that the link suite needs to test a transport. */
export interface LinkBench {
  readonly transport: Transport;
  readonly entropy: Entropy;
  /** The address to listen on, e.g. `ws://127.0.0.1:0`. */
  readonly address: string;
  /** Lets time pass until `done` returns true. Rejects if that takes too long. */
  until(done: () => boolean): Promise<void>;
  /** Lets all running operations finish, so that a test can check that nothing happens. */
  quiet(): Promise<void>;
  /** Another address that leads to the listener at `address`, which does not know it. */
  alias(address: string): string;
  /**
   * Sends a single upgrade request, as coordinator `c` if there are certificates, and returns the answer. `authorize` creates the
   * headers for that connection.
   */
  request(address: string, authorize?: (underlay: Underlay) => CredentialHeaders): Promise<HandshakeAnswer>;
}

export type MakeBench = () => LinkBench | Promise<LinkBench>;

/** The parts of vitest that the suite uses. Other test runners with the same functions work too. */
export interface TestFunctions {
  readonly describe: (name: string, body: () => void) => unknown;
  readonly it: (name: string, body: () => Promise<void>) => unknown;
  readonly expect: (value: unknown) => Expectation;
}

export interface Expectation {
  toBe(wanted: unknown): unknown;
  toEqual(wanted: unknown): unknown;
  toMatchObject(wanted: object): unknown;
}

/** A handler that records all events. */
export class Recorder implements LinkHandler {
  readonly frames: Uint8Array[] = [];
  readonly ends: LinkEnd[] = [];
  /** The queue size at each `drained` event. It should always be 0. */
  readonly drains: number[] = [];
  /** The events in order: `frame`, `drained`, `ended`. */
  readonly heard: string[] = [];

  readonly #link: Link;

  constructor(link: Link) {
    this.#link = link;
  }

  frame(bytes: Uint8Array): void {
    this.frames.push(bytes.slice());
    this.heard.push('frame');
  }

  drained(): void {
    this.drains.push(this.#link.queued);
    this.heard.push('drained');
  }

  ended(end: LinkEnd): void {
    this.ends.push(end);
    this.heard.push('ended');
  }

  /** The frames as text. */
  get texts(): string[] {
    return this.frames.map((frame) => Buffer.from(frame).toString());
  }
}

/** One end of a link, with its recorded events. */
export interface RecordedEnd {
  readonly link: Link;
  readonly heard: Recorder;
}

/** A listener with its accepted links. */
export interface RecordedListener {
  readonly listener: Listener;
  readonly accepted: RecordedEnd[];
}

export const secret: Uint8Array = Buffer.from('a secret that only this cluster knows');

/** Waits for a promise while the bench lets time pass. */
export async function finish<T>(bench: LinkBench, promise: Promise<T>): Promise<T> {
  let over = false;
  const done = (): void => void (over = true);
  promise.then(done, done);
  await bench.until(() => over);
  return promise;
}

/** Returns the error of a promise, or another error if it was not rejected. */
export async function failure(bench: LinkBench, promise: Promise<unknown>): Promise<unknown> {
  return finish(
    bench,
    promise.then(
      () => new Error('The connection was accepted.'),
      (error: unknown) => error,
    ),
  );
}

/** Converts text to a frame or a part of one. */
export function bytes(text: string): Uint8Array {
  return Buffer.from(text);
}

/** A handler that ignores all events. */
export const deaf: LinkHandler = { frame: () => undefined, drained: () => undefined, ended: () => undefined };

/** Listens as worker `w`, and records all links. */
export async function listen(
  bench: LinkBench,
  changes: Partial<ListenOptions> = {},
  address: string = bench.address,
): Promise<RecordedListener> {
  const accepted: RecordedEnd[] = [];
  const accept = (link: Link): void => void accepted.push(record(link));
  const identity = newIdentity('worker', 'w', bench.entropy);
  const listener = await finish(bench, bench.transport.listen(address, { identity, secret, accept, ...changes }));
  return { listener, accepted };
}

/** Options to dial as coordinator `c`. */
export function dialling(bench: LinkBench, changes: Partial<DialOptions> = {}): DialOptions {
  return { identity: coordinator(bench), secret, timeout: 5_000, ...changes };
}

export function coordinator(bench: LinkBench): Identity {
  return newIdentity('coordinator', 'c', bench.entropy);
}

/** Dials, and records the events of the link. */
export async function dial(
  bench: LinkBench,
  address: string,
  changes: Partial<DialOptions> = {},
): Promise<RecordedEnd> {
  // The handler is set when the link arrives, because the bench may need several turns to notice that.
  return finish(bench, bench.transport.dial(address, dialling(bench, changes)).then(record));
}

/** Both ends of a new link. */
export async function pair(bench: LinkBench): Promise<{ near: RecordedEnd; far: RecordedEnd; at: RecordedListener }> {
  const at = await listen(bench);
  const near = await dial(bench, at.listener.address);
  await bench.until(() => at.accepted.length > 0);
  return { near, far: at.accepted[0] as RecordedEnd, at };
}

function record(link: Link): RecordedEnd {
  const heard = new Recorder(link);
  link.handle(heard);
  return { link, heard };
}

/** The only element of a list. */
export function onlyOne<T>(list: readonly T[]): T {
  const [only] = list;
  if (only === undefined || list.length !== 1) throw new Error(`Expected one element; got ${list.length}.`);
  return only;
}
