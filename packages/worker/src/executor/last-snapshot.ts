import { ClusterError } from '@muster/rexi';
import { maxObjectBytes } from '../wire/inbox.ts';
import { described } from './failure.ts';
import type { Gate } from './gate.ts';
import type { Host, HostedTask } from './host.ts';

const empty = new Uint8Array(0);

/** The turn of the snapshot that has asked last. */
const turns: WeakMap<Host, Promise<void>> = new WeakMap();

/** Actors that end together take one turn of the event loop each, so that their agent hears of the progress. */
export async function snapshotTurn(actor: HostedTask): Promise<void> {
  const { host } = actor;
  const began = host.clock.now();
  const next = (): Promise<void> => new Promise((resolve) => host.clock.soon(resolve));
  const turn = turns.get(host)?.then(next) ?? next();
  turns.set(host, turn);
  await turn;
  // Handlers of other actors run between the turns, and must not make those late that wait.
  tellBlocked(actor, began);
}

/** Until when the agent was told of snapshots that have held up a process. */
const toldUntil: WeakMap<Host, number> = new WeakMap();

/** Tells the agent for how long an actor has held up the others of its process. Time that several have taken counts once. */
function tellBlocked(actor: HostedTask, since: number): void {
  const { host, job } = actor;
  if (job.actor?.rules.isolation !== 'shared') return;
  const now = host.clock.now();
  const ms = now - Math.max(since, toldUntil.get(host) ?? since);
  toldUntil.set(host, now);
  if (ms > 0) tell(actor, 'blocked', Buffer.from(String(ms)));
}

/** Runs a part of a snapshot or of an end, whose time does not count for other actors. */
export function blocking<T>(actor: HostedTask, work: () => T): T {
  const began = actor.host.clock.now();
  try {
    return work();
  } finally {
    tellBlocked(actor, began);
  }
}

/** The same for all of a snapshot before an end, which may do its work after an `await`. */
export async function lasting(actor: HostedTask, work: () => unknown): Promise<unknown> {
  const began = actor.host.clock.now();
  try {
    return await blocking(actor, work);
  } finally {
    tellBlocked(actor, began);
  }
}

/** To pack a large state may take longer than the actor has to end. The agent waits for that. */
export function reportPacking(actor: HostedTask, begins: boolean): void {
  tell(actor, 'packing', begins ? Uint8Array.of(1) : empty);
  actor.host.flush();
}

function tell(actor: HostedTask, operation: string, payload: Uint8Array): void {
  if (actor.state !== 'ended') actor.host.send({ type: 'request', task: actor.id, request: 0, operation, payload });
}

/** Sends a snapshot to be stored. Without a value, it is removed. @throws ClusterError `not_serializable` */
export function sendSnapshot(actor: HostedTask, value: unknown): void {
  tell(actor, 'snapshot', packed(actor, value));
}

function packed(actor: HostedTask, value: unknown): Uint8Array {
  const bytes = value === undefined ? empty : blocking(actor, () => actor.host.snapshotCodec.pack(value, 'snapshot'));
  if (bytes.length <= maxObjectBytes) return bytes;
  const text = `The snapshot has ${bytes.length} bytes, more than ${maxObjectBytes}. Make the actor durable, or divide its state among several keys.`;
  throw new ClusterError('not_serializable', text);
}

/** Undefined: the time is over. */
export function atMost<T>({ clock }: Host, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(ms, () => resolve(undefined));
    void work.then(resolve, reject).then(() => timer.cancel());
  });
}

/**
 * Tries a snapshot whenever the agent wants to end an idle actor. The last one comes when the actor's signal is aborted, which is too late
 * to stay. One that is taken between the actor's steps is stored, in case the last one fails.
 */
export class Trials {
  readonly #actor: HostedTask;
  readonly #gate: Gate;
  readonly #snapshot: () => unknown;
  readonly #stopMs: number;
  /** The try that will be stored, while it is under way. */
  #storing: { readonly began: number; readonly cause: Promise<string> } | undefined;
  /** Its state may be damaged. */
  #hasCrashed = false;

  constructor(actor: HostedTask, gate: Gate, snapshot: () => unknown) {
    this.#actor = actor;
    this.#gate = gate;
    this.#snapshot = snapshot;
    this.#stopMs = actor.job.actor?.rules.stopMs ?? 0;
  }

  /** Each request carries the error of the last try, and its answer asks for the next one. The agent refuses it at the end. */
  async answer(): Promise<void> {
    const actor = this.#actor;
    let cause = '';
    const isAsked = (): Promise<boolean> =>
      actor.host.ask(actor, 'check', Buffer.from(cause)).then(
        () => actor.state === 'open',
        () => false,
      );
    while (await isAsked()) {
      cause = await this.#failure();
      this.#storing = undefined;
      this.#gate.leave(this);
    }
  }

  /** The actor ends. Resolves with true if a try has just stored its state, and has left no time for another snapshot. */
  async end(isCrash: boolean): Promise<boolean> {
    const storing = isCrash ? undefined : this.#storing;
    this.#hasCrashed = isCrash;
    const isStored = storing !== undefined && (await storing.cause) === '';
    this.#gate.leave(this);
    return isStored && this.#actor.host.clock.now() - storing.began > this.#stopMs / 2;
  }

  /** Empty: the snapshot succeeds. */
  async #failure(): Promise<string> {
    const [actor, gate, half] = [this.#actor, this.#gate, this.#stopMs / 2];
    await snapshotTurn(actor);
    if (actor.state !== 'open') return '';
    const entered = new Promise<void>((resolve) => gate.enter(this, resolve));
    if (gate.isWaiting(this)) {
      // A running timer may last until the signal is aborted, so only a failure waits for it. It may leave half of the time.
      const cause = await this.#try(half, 'half of stopMs beside a running timer', packed);
      if (cause !== '') await atMost(actor.host, half, entered);
      if (gate.isWaiting(this) || actor.state !== 'open') return cause;
    }
    this.#storing = { began: actor.host.clock.now(), cause: this.#try(this.#stopMs, 'stopMs', sendSnapshot) };
    return this.#storing.cause;
  }

  /** Packing does not count as its time. */
  async #try(ms: number, limit: string, pack: (actor: HostedTask, value: unknown) => unknown): Promise<string> {
    const actor = this.#actor;
    const { host } = actor;
    const take = async () => ({ value: await lasting(actor, () => host.inside(actor, this.#snapshot)) });
    try {
      const began = host.clock.now();
      const taking = take();
      // No timer fires while a snapshot blocks.
      const left = ms - (host.clock.now() - began);
      const taken = await atMost(host, Math.max(0, left), taking);
      if (taken === undefined || left < 0) return `it takes longer than ${limit} (${ms} ms)`;
      if (this.#hasCrashed) return 'it has crashed';
      reportPacking(actor, true);
      try {
        pack(actor, taken.value);
      } finally {
        reportPacking(actor, false);
      }
      return '';
    } catch (error) {
      return described(error).message || 'it throws';
    }
  }
}
