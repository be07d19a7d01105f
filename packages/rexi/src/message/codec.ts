// Encodes and decodes the protocol's messages by their layouts. Fields that later releases have added travel in a
// prefix, and only to peers that announce the matching capability.
import { ProtocolError } from '@muster/base';
import type { Capability } from '../capabilities.ts';
import { CloseCode } from '../close-code.ts';
import type { Role } from '../seams.ts';
import type { AddedField, Field } from './layout.ts';
import { malformed, Reader, tagged, u32, u8, Writer } from './layout.ts';
import type { Traffic, Layout } from './layouts.ts';
import { layouts } from './layouts.ts';
import type { Message, MessageType } from './message.ts';

/** Whether the receiver has announced a capability. */
export type Supports = (name: Capability) => boolean;

/** The layout of each message. Later builds have more of them. */
export type Layouts = Readonly<Record<string, Layout>>;

interface Compiled {
  readonly type: MessageType;
  readonly layout: Layout;
  readonly form: Field<Message>;
  readonly added: readonly (readonly [name: string, field: AddedField<unknown>])[];
}

/** Starts a message with added fields: u8 0 · u8 count · count × (u8 number · u32 length · bytes) · the message. */
const addedTag = 0;

/** Tags of messages that receivers may skip if they do not know them. */
function isSkippable(tag: number): boolean {
  return tag >= 128 && tag < 192;
}

const nothing: Supports = () => false;
const writer = new Writer();

/** Encodes and decodes the messages of a table. */
export class Codec {
  readonly #byType: ReadonlyMap<string, Compiled>;
  readonly #byTag: readonly (Compiled | undefined)[];

  constructor(table: Layouts) {
    const entries = Object.entries(table).map(([type, layout]) => compile(type as MessageType, layout));
    this.#byType = new Map(entries.map((entry) => [entry.type, entry]));
    const byTag: (Compiled | undefined)[] = [];
    for (const entry of entries) byTag[entry.layout.tag] = entry;
    this.#byTag = byTag;
  }

  /**
   * Returns the message's fields, then its payload without copying. Added fields that the receiver supports come first.
   */
  encode(message: Message, supports: Supports = nothing): Uint8Array[] {
    const { layout, form, added } = this.entry(message.type);
    const front = hasAdded(message, added) ? encodeAdded(message, added, supports) : undefined;
    writer.reset();
    u8.write(writer, layout.tag);
    form.write(writer, message);
    const parts = writer.finish();
    if (front === undefined) return parts;
    const [head = Buffer.of(), ...payload] = parts;
    return [Buffer.concat([front, head]), ...payload];
  }

  /**
   * Returns undefined for an unknown message that may be skipped.
   * @throws ProtocolError `badMessage` for any other unknown tag, an invalid field, or bytes left over.
   */
  decode(bytes: Uint8Array | Reader): Message | undefined {
    const reader = bytes instanceof Reader ? bytes : new Reader(bytes);
    const first = u8.read(reader);
    const front = first === addedTag ? readAdded(reader) : undefined;
    const tag = front === undefined ? first : u8.read(reader);
    const entry = this.#byTag[tag];
    if (entry === undefined) {
      if (isSkippable(tag)) return undefined;
      throw malformed(`has the unknown tag ${tag}`);
    }
    const message = entry.form.read(reader);
    if (reader.left > 0) throw malformed(`has ${reader.left} bytes too many`);
    if (front !== undefined) decodeAdded(message, entry.added, front);
    return message;
  }

  entry(type: MessageType): Compiled {
    const entry = this.#byType.get(type);
    if (entry === undefined) throw new TypeError(`Unknown message "${type}".`);
    return entry;
  }
}

function compile(type: MessageType, layout: Layout): Compiled {
  const all: [string, Field<unknown>][] = Object.entries(layout.fields);
  const isAdded = (field: Field<unknown>): field is AddedField<unknown> => 'needs' in field;
  const first = all.filter(([, field]) => !isAdded(field));
  return {
    type,
    layout,
    form: tagged<Message>('type', type, Object.fromEntries(first)),
    added: all
      .flatMap(([name, field]) => (isAdded(field) ? [[name, field] as const] : []))
      .toSorted(([, one], [, other]) => one.number - other.number),
  };
}

function hasAdded(message: Message, added: Compiled['added']): boolean {
  for (const [name] of added) if (message[name as keyof Message] !== undefined) return true;
  return false;
}

/** Encodes the added fields. Undefined: the receiver supports none of them, or they have no value. */
function encodeAdded(message: Message, added: Compiled['added'], supports: Supports): Uint8Array | undefined {
  const said = added.filter(([name, { needs }]) => message[name as keyof Message] !== undefined && supports(needs));
  if (said.length === 0) return undefined;
  // Each short call of a map passes here, so the buffers come from Node's pool.
  const parts: Uint8Array[] = [Buffer.from([addedTag, said.length])];
  for (const [name, { number, field }] of said) {
    writer.reset();
    field.write(writer, message[name as keyof Message]);
    const bytes = Buffer.concat(writer.finish());
    const head = Buffer.allocUnsafe(5);
    head[0] = number;
    head.writeUInt32BE(bytes.length, 1);
    parts.push(head, bytes);
  }
  return Buffer.concat(parts);
}

function readAdded(reader: Reader): ReadonlyMap<number, Uint8Array> {
  const count = u8.read(reader);
  if (count === 0) throw malformed('announces added fields and has none');
  const found = new Map<number, Uint8Array>();
  let last = 0;
  for (let i = 0; i < count; i += 1) {
    const number = u8.read(reader);
    if (number <= last) throw malformed(`has the added field ${number} after ${last}`);
    last = number;
    const size = u32.read(reader);
    const start = reader.take(size);
    found.set(number, reader.bytes.subarray(start, start + size));
  }
  return found;
}

/** Skips fields that this build does not know. */
function decodeAdded(message: Message, added: Compiled['added'], front: ReadonlyMap<number, Uint8Array>): void {
  for (const [name, { number, field }] of added) {
    const bytes = front.get(number);
    if (bytes === undefined) continue;
    const reader = new Reader(bytes);
    Object.assign(message, { [name]: field.read(reader) });
    if (reader.left > 0) throw malformed(`has ${reader.left} bytes too many in "${name}"`);
  }
}

const codec = new Codec(layouts);

/** Encodes a message. Added fields are left out unless the receiver supports them. */
export function encodeMessage(message: Message, supports?: Supports): Uint8Array[] {
  return codec.encode(message, supports);
}

/**
 * Decodes a message from a peer. Undefined: an optional message of a later build.
 * @throws ProtocolError `badMessage` for anything else that this build does not know.
 */
export function readMessage(bytes: Uint8Array | Reader): Message | undefined {
  return codec.decode(bytes);
}

/** Decodes a message that this build must know. @throws ProtocolError `badMessage` for any other. */
export function decodeMessage(bytes: Uint8Array | Reader): Message {
  const message = codec.decode(bytes);
  if (message === undefined) throw malformed('this build does not know');
  return message;
}

/** The tag of an encoded message, which stands behind its added fields. Undefined: those are invalid. */
export function tagOf(start: Uint8Array | undefined): number | undefined {
  if (start?.[0] !== addedTag) return start?.[0];
  const reader = new Reader(start.subarray(1));
  try {
    readAdded(reader);
    return u8.read(reader);
  } catch {
    return undefined;
  }
}

export function trafficOf(type: MessageType): Traffic {
  return codec.entry(type).layout.lane;
}

/** Whether a peer may skip this message. */
export function maySkip(type: MessageType): boolean {
  return isSkippable(codec.entry(type).layout.tag);
}

/** @throws ProtocolError `forbidden` if this role may not send this message. */
export function checkRole(role: Role, type: MessageType): void {
  if (!(layouts as Layouts)[type]?.from.includes(role)) {
    throw new ProtocolError(CloseCode.forbidden, `A ${role} may not send "${type}".`);
  }
}
