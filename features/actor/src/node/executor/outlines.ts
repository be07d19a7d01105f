// Spares a replay the binaries that an actor keeps in its log, so that the time of a start does not grow with them.
//
// An outline is a snapshot with the places of the binaries instead of their bytes. It replaces nothing: it lies in
// entries that every replay skips, and the agent keeps a pointer to the newest one. If that no longer fits the log, as
// after a move, the whole log is read.

import { messageOf } from '@muster/base';
import type { LoggedValues } from '../../logged-bytes.ts';
import { maxListBytes } from '../agent/journal/journal-entry.ts';
import { digestOf, type OutlinePointer } from '../agent/journal/outline-pointer.ts';
import type { HostedActor } from './hosted-actor.ts';
import { LogReader } from './log-reader.ts';
import type { Outline, ValuesInLog } from './logged-values.ts';

/** The next outline is due after this many bytes of binaries, or after `bytesPerOwnByte` times the size of the last one. */
const minBytes = 16 * 2 ** 20;
const bytesPerOwnByte = 4;

interface OutlinesOptions {
  readonly actor: HostedActor;
  readonly logged: ValuesInLog;
  /** Packs the state. */
  readonly pack: (join: LoggedValues['join']) => Uint8Array;
  readonly mayWrite: () => boolean;
  readonly warn: (text: string) => void;
}

export class Outlines {
  readonly #options: OutlinesOptions;
  /** The value of `logged.bytes` at which the next one is due. */
  #dueAt = minBytes;
  #writing: Promise<void> | undefined;

  constructor(options: OutlinesOptions) {
    this.#options = options;
  }

  /** The newest outline. Undefined: there is none, or the log no longer has it and all that it needs. */
  async read(): Promise<Outline | undefined> {
    const { actor } = this.#options;
    const { host } = actor;
    const answer = await host.ask(actor, 'outline', new Uint8Array(0));
    if (answer.length === 0) return undefined;
    const { position, length, digest } = JSON.parse(Buffer.from(answer).toString()) as OutlinePointer;
    const reader = new LogReader(actor);
    // In another log, the entries at that position may be too short.
    const bytes = await reader.read((piece) => position + piece, 0, length).catch(() => undefined);
    if (bytes === undefined || digestOf(bytes) !== digest) return undefined;
    const outline = host.snapshotCodec.unpack(bytes) as Outline;
    if (!(await reader.has(outline.oldest))) return undefined;
    this.#dueAt = Math.max(minBytes, bytesPerOwnByte * length);
    return outline;
  }

  /** Writes outlines from now on, whenever one is due. */
  begin(): void {
    const check = (): void => {
      if (this.#writing === undefined && this.#options.logged.bytes >= this.#dueAt) void this.#write();
    };
    this.#options.logged.onGrowth = check;
    check();
  }

  /** Call it when a snapshot has moved `copied` bytes of binaries, before their earlier places are trimmed. */
  async renew(copied: number): Promise<void> {
    // The one that is being written has the earlier places, but any that follows it will do.
    await this.#writing;
    if (copied >= minBytes) await (this.#writing ?? this.#write());
  }

  #write(): Promise<void> {
    const { actor, logged, warn } = this.#options;
    // Within a message, the state may be ahead of the events that were recorded.
    const isBetweenMessages = new Promise<void>((resolve) => actor.host.clock.after(0, resolve));
    return (this.#writing = isBetweenMessages
      .then(() => this.#save())
      .catch((error: unknown) => {
        if (this.#options.mayWrite()) warn(`The next start will read more of the log: ${messageOf(error)}`);
      })
      .finally(() => {
        this.#writing = undefined;
        logged.onGrowth?.();
      }));
  }

  async #save(): Promise<void> {
    const { actor, logged, pack, mayWrite } = this.#options;
    const { bytes: counted } = logged;
    this.#dueAt = counted + minBytes;
    if (!mayWrite()) return;
    const bytes = actor.host.snapshotCodec.pack(await logged.outline(pack));
    this.#dueAt = counted + Math.max(minBytes, bytesPerOwnByte * bytes.length);
    if (bytes.length <= maxListBytes && mayWrite()) await actor.host.ask(actor, 'outline', bytes);
  }
}
