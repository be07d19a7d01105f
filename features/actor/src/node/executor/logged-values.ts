// Lets a built-in actor keep large binaries in its log only. The log has the same entries as if they were in memory, so
// moves, backups and earlier releases need not know of this, and a binary is saved in one write with its event.
//
//   an event      `locate` finds a binary in its packed list, and the state keeps that place
//   a snapshot    is packed with placeholders. `write` copies the binaries into it, and moves their places there, since
//                 all earlier entries are trimmed
//   a replay      `filter` puts placeholders into a snapshot as it arrives, and `resolve` turns them into places
//   an outline    keeps the placeholders, and lists their places. After `adopt`, it is resolved like a snapshot

import { ClusterError, systemEntropy } from '@muster/base';
import { minLoggedBytes, type LoggedBytes, type LoggedValues } from '../../logged-bytes.ts';
import { entryKinds, packEntry, pieceBytes } from '../agent/journal/journal-entry.ts';
import { BinaryFilter } from './binary-filter.ts';
import type { HostedActor } from './hosted-actor.ts';
import { LogReader, type Source } from './log-reader.ts';

type Part = LoggedBytes | string;

/** A place as it is stored: its offset in its first piece, its length, and the position of each piece. */
type StoredPlace = readonly [offset: number, length: number, ...positions: number[]];

/** A state without the bytes that the log has elsewhere. See `Outlines`. */
export interface Outline {
  readonly snapshot: Uint8Array;
  readonly mark: Uint8Array;
  /** The parts that each placeholder stands for. */
  readonly parts: readonly (readonly (StoredPlace | string)[])[];
  /** The position of the first entry that the state lacks, and of the oldest one that it needs. */
  readonly next: number;
  readonly oldest: number;
}

/** A placeholder is a binary: a random mark, and its number as a `u32`. */
const markBytes = 16;
const placeholderBytes = markBytes + 4;
const placeholderHead = Uint8Array.of(0xc4, placeholderBytes);
/** Pieces of a snapshot that wait for the log together. One at a time, they would never catch up with large events. */
const piecesAtOnce = 32;

class Place implements LoggedBytes {
  source: Source;
  offset: number;
  readonly length: number;
  readonly #values: ValuesInLog;

  constructor(values: ValuesInLog, source: Source, offset: number, length: number) {
    this.#values = values;
    this.source = source;
    this.offset = offset;
    this.length = length;
  }

  slice(start: number, end: number): Place {
    return new Place(this.#values, this.source, this.offset + start, end - start);
  }

  read(): Promise<Buffer> {
    return this.#values.read(this);
  }

  async stored(): Promise<StoredPlace> {
    const { source, offset, length } = this;
    const first = Math.floor(offset / pieceBytes);
    const count = Math.ceil((offset + length) / pieceBytes) - first;
    const positions = await Promise.all(Array.from({ length: count }, async (_, at) => source(first + at)));
    return [offset % pieceBytes, length, ...positions];
  }
}

/** The binaries that one activation keeps in its log. */
export class ValuesInLog implements LoggedValues {
  /** Counts the bytes that have left memory, or that a snapshot has copied. */
  bytes = 0;
  /** Called when `bytes` has grown. */
  onGrowth: (() => void) | undefined;
  readonly #actor: HostedActor;
  readonly #fields: readonly string[];
  readonly #reader: LogReader;
  #mark: Buffer = Buffer.from(systemEntropy.bytes(markBytes));
  /** What the placeholders of the present snapshot stand for. */
  #replaced: (readonly Part[])[] = [];
  /** The events that are being applied. `searched`: the end of the last binary that was found in them. */
  #list: { readonly packed: Buffer; readonly position: number | 'next'; source?: Source; searched: number } | undefined;

  /** `fields`: see `Logging`. */
  constructor(actor: HostedActor, fields: readonly string[]) {
    this.#actor = actor;
    this.#fields = fields;
    this.#reader = new LogReader(actor);
  }

  /** Runs `apply` for a list of events that begins at this position of the log, or is written next. */
  applying(list: Uint8Array, position: number | 'next', apply: () => void): void {
    this.#list = { packed: Buffer.from(list.buffer, list.byteOffset, list.length), position, searched: 0 };
    try {
      apply();
    } finally {
      this.#list = undefined;
    }
  }

  locate(bytes: Uint8Array): LoggedBytes | undefined {
    const list = this.#list;
    if (list === undefined) return undefined;
    // Any place with the same bytes will do.
    const offset = list.packed.indexOf(bytes, list.searched);
    if (offset < 0) return undefined;
    list.searched = offset + bytes.length;
    this.#count(bytes.length);
    list.source ??= consecutive(list.position === 'next' ? this.#reader.nextPosition() : list.position);
    return new Place(this, list.source, offset, bytes.length);
  }

  #count(bytes: number): void {
    this.bytes += bytes;
    this.onGrowth?.();
  }

  /** The place of a whole list of events. */
  listAt(position: number, length: number): LoggedBytes {
    return new Place(this, consecutive(position), 0, length);
  }

  async read(place: Place): Promise<Buffer> {
    const { source, offset, length } = place;
    const bytes = await this.#reader.read(source, offset, length);
    if (bytes !== undefined) return bytes;
    if (place.source !== source) return this.read(place);
    // An earlier activation has trimmed the log late. The next replay finds the value in the snapshot of that one.
    const error = new ClusterError('unavailable', 'The log was trimmed while the actor still needed its entries.');
    this.#actor.blame(error);
    throw error;
  }

  join(parts: readonly Part[]): Uint8Array {
    return this.#placeholder(this.#replaced.push(parts) - 1);
  }

  #placeholder(number: number): Uint8Array {
    const placeholder = Buffer.concat([this.#mark], placeholderBytes);
    placeholder.writeUInt32BE(number, markBytes);
    return placeholder;
  }

  /** The outline of the state as it is now. `pack` packs the state with the `join` that it gets. */
  async outline(pack: (join: LoggedValues['join']) => Uint8Array): Promise<Outline> {
    const lists: Promise<(StoredPlace | string)[]>[] = [];
    const storedOf = async (part: Part): Promise<StoredPlace | string> =>
      part instanceof Place ? part.stored() : (part as string);
    const snapshot = pack((own) =>
      own.every((part) => typeof part === 'string')
        ? Buffer.from(own.join(''), 'latin1')
        : this.#placeholder(lists.push(Promise.all(own.map(storedOf))) - 1),
    );
    const [next, parts] = await Promise.all([this.#reader.nextPosition(), Promise.all(lists)]);
    const oldest = parts
      .flat()
      .reduce((min, part) => (typeof part === 'string' ? min : Math.min(min, part[2] ?? min)), next);
    return { snapshot, mark: this.#mark, parts, next, oldest };
  }

  /** Prepares `resolve` for the snapshot of an outline. */
  adopt({ mark, parts }: Outline): void {
    const placeOf = ([offset, length, ...positions]: StoredPlace): Place =>
      new Place(this, listed(positions), offset, length);
    this.#mark = Buffer.from(mark);
    this.#replaced = parts.map((own) => own.map((part) => (typeof part === 'string' ? part : placeOf(part))));
  }

  /** Collects the pieces of a snapshot in a replay. */
  filter(): { add(piece: Uint8Array, position: number): void; end(): Uint8Array } {
    const positions: number[] = [];
    const source = listed(positions);
    this.#replaced = [];
    const filter = new BinaryFilter((offset, length) => {
      if (length <= minLoggedBytes) return undefined;
      this.#count(length);
      return Buffer.concat([placeholderHead, this.join([new Place(this, source, offset, length)])]);
    });
    return {
      add(piece, position) {
        positions.push(position);
        filter.add(piece);
      },
      end: () => filter.end(),
    };
  }

  /** Replaces the placeholders in an unpacked snapshot: with places in the kind's fields, and elsewhere with the bytes. */
  async resolve(snapshot: unknown): Promise<void> {
    const replaced = this.#replaced.splice(0);
    const found: [holder: Record<string, unknown>, field: string, parts: readonly Part[]][] = [];
    const search = (holder: Record<string, unknown>, field: string | number): void => {
      const value = holder[field];
      if (typeof value !== 'object' || value === null) return;
      const inner = value as Record<string, unknown>;
      if (Array.isArray(value)) for (let at = 0; at < value.length; at += 1) search(inner, at);
      else if (!Buffer.isBuffer(value)) for (const name in value) search(inner, name);
      else if (value.length === placeholderBytes && value.indexOf(this.#mark) === 0)
        found.push([holder, `${field}`, replaced[value.readUInt32BE(markBytes)] ?? []]);
    };
    search({ snapshot }, 'snapshot');
    for (const [holder, field, parts] of found) {
      const place = parts[0] as Place;
      if (parts.length > 1) holder[field] = parts;
      else holder[field] = this.#fields.includes(field) ? place : await place.read();
    }
  }

  /** Writes the pieces of a packed snapshot for as long as `goesOn`. */
  async write(packed: Uint8Array, goesOn: () => boolean): Promise<void> {
    const { host } = this.#actor;
    const positions: number[] = [];
    const moves: [place: Place, offset: number][] = [];
    const written: Promise<number>[] = [];
    for await (const piece of piecesOf(this.#expanded(packed, moves))) {
      if (!goesOn()) return;
      const entry = packEntry(entryKinds.snapshotPiece, piece);
      const saved = Promise.all([this.#reader.nextPosition(), host.ask(this.#actor, 'append', entry)]).then(
        ([position]) => position,
      );
      saved.catch(() => undefined); // It is awaited later.
      if (written.push(saved) === piecesAtOnce) positions.push(...(await Promise.all(written.splice(0))));
    }
    positions.push(...(await Promise.all(written)));
    const source = listed(positions);
    for (const [place, offset] of moves) Object.assign(place, { source, offset });
  }

  /** The bytes of a snapshot, with binaries for its placeholders. Notes in `moves` where those begin. */
  async *#expanded(snapshot: Uint8Array, moves: [Place, number][]): AsyncGenerator<Uint8Array> {
    const replaced = this.#replaced.splice(0);
    const packed = Buffer.from(snapshot.buffer, snapshot.byteOffset, snapshot.length);
    let from = 0;
    let offset = 0;
    for (let at = packed.indexOf(this.#mark); at >= 0; at = packed.indexOf(this.#mark, from)) {
      const parts = replaced[packed.readUInt32BE(at + markBytes)] ?? [];
      const head = Buffer.concat([packed.subarray(from, at - placeholderHead.length), binaryHead(parts)]);
      yield head;
      offset += head.length;
      for (const part of parts) {
        if (part instanceof Place) moves.push([part, offset]);
        yield typeof part === 'string' ? Buffer.from(part, 'latin1') : await part.read();
        offset += part.length;
        if (part instanceof Place) this.#count(part.length);
      }
      from = at + placeholderBytes;
    }
    yield packed.subarray(from);
  }
}

function consecutive(first: number | Promise<number>): Source {
  let known = first;
  // A promise that is kept would keep the message in whose context it was made, with all its arguments.
  if (typeof first !== 'number')
    first.then(
      (position) => (known = position),
      () => undefined,
    );
  return async (piece) => (await known) + piece;
}

function listed(positions: readonly number[]): Source {
  return (piece) => positions[piece] as number;
}

function binaryHead(parts: readonly Part[]): Uint8Array {
  const head = Buffer.alloc(5, 0xc6);
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  head.writeUInt32BE(length, 1);
  return head;
}

/** Cuts chunks into pieces of `pieceBytes`. Each piece is valid until the next one is asked for. */
async function* piecesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const piece = Buffer.allocUnsafe(pieceBytes);
  let filled = 0;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + pieceBytes - filled);
      piece.set(part, filled);
      at += part.length;
      filled = (filled + part.length) % pieceBytes;
      if (filled === 0) yield piece;
    }
  if (filled > 0) yield piece.subarray(0, filled);
}
