// Formats and parses the keys of objects that a node holds. A key says where its object is, and how large.

import { StoreError } from '../errors.ts';

/** The location and identity of an object. Everyone who has the key can read the object, but not change it. */
export interface ObjectKey {
  /** The ID of the node that holds the object: 1 to 64 printable ASCII characters without `@`. */
  readonly node: string;
  /** The incarnation of the node: 16 lower-case hexadecimal digits. A restarted node has none of its old objects. */
  readonly incarnation: string;
  /** 128 random bits, base64url: 22 characters. */
  readonly id: string;
  /** Size in bytes, below 2^48. */
  readonly size: number;
  /** The address of the node: `ws://…`, `wss://…`, or `memory:…` within one process. */
  readonly address: string;
}

/** Maximum length of a key in bytes. At least 94 of them are available for node and address together. */
export const maxKeyBytes = 149;

/*
 *     o1.89abcdef01234567.AAAAAAAAAAAAAAAAAAAAAA.2s.node-1@ws://10.0.0.1:7101
 *     version, incarnation, id, size in base 36, node, address
 */
const prefix = 'o1.';
/** Keys of later versions start like this too. */
const anyVersion = /^o([1-9][0-9]*)\.[0-9a-f]{16}\./;
const form =
  /^o1\.([0-9a-f]{16})\.([A-Za-z0-9_-]{21}[AQgw])\.(0|[1-9a-z][0-9a-z]{0,9})\.([!-?A-~]{1,64})@((?:wss?|memory):[!-?A-~]+)$/;
const socket = /^wss?:\/\/(?:[A-Za-z0-9.-]+|\[[0-9a-fA-F:.]+\])(?::([0-9]{1,5}))?(?:\/[A-Za-z0-9._~/-]*)?$/;
const memory = /^memory:[!-?A-~]+$/;
const nameForm = /^([0-9a-f]{16})\.([A-Za-z0-9_-]{21}[AQgw])$/;

/** @throws StoreError `bad_key` for invalid fields, or if node and address are too long. */
export function formatObjectKey(key: ObjectKey): string {
  const text = `${prefix}${key.incarnation}.${key.id}.${key.size.toString(36)}.${key.node}@${key.address}`;
  const { node, size } = parseObjectKey(text);
  // Fractions or misplaced dots would create a valid but different key.
  if (node !== key.node || size !== key.size) throw badKey(text, 'its fields do not fit');
  return text;
}

/** Parses a key. The result is frozen. @throws StoreError `bad_key` for other strings */
export function parseObjectKey(text: string): ObjectKey {
  const [, version] = anyVersion.exec(checkKeyText(text)) ?? [];
  if (version !== undefined && version !== '1') throw badKey(text, `it has version ${version}, and this build reads 1`);
  const [, incarnation, id, digits, node, address] = form.exec(text) ?? [];
  if (!incarnation || !id || !digits || !node || !address) throw badKey(text, 'it does not have the form of one');
  const size = Number.parseInt(digits, 36);
  if (size >= 2 ** 48) throw badKey(text, 'the size is beyond 2^48');
  if (!isAddress(address)) throw badKey(text, 'the address is none that can be dialled');
  return Object.freeze({ node, incarnation, id, size, address });
}

/** Whether the string looks like an object key, and not like that of another connector. */
export function looksLikeObjectKey(text: string): boolean {
  return text.startsWith(prefix) || anyVersion.test(text);
}

/**
 * Checks the common rules for keys of all connectors: 1 to 149 printable ASCII characters without spaces.
 * @throws StoreError `bad_key`
 */
export function checkKeyText(text: string): string {
  if (typeof text !== 'string') throw badKey(String(text), 'a key is a string');
  if (text.length === 0 || text.length > maxKeyBytes) throw badKey(text, `a key has 1 to ${maxKeyBytes} characters`);
  if (!/^[!-~]+$/.test(text)) throw badKey(text, 'a key is printable ASCII without spaces');
  return text;
}

/** The location in the keys of a service's objects. Nodes reach them through the session of the job that reads one. */
export const atService = { node: '(service)', address: 'memory:service' } as const;

export function isServiceKey(key: string): boolean {
  return key.endsWith(`.${atService.node}@${atService.address}`);
}

/** In a reply, this marks a key that no job has seen. */
export const soleMark = '*';

/** Identifies an object at its owner: the incarnation and the object's ID. */
export interface ObjectName {
  readonly incarnation: string;
  readonly id: string;
}

/** `89abcdef01234567.AAAAAAAAAAAAAAAAAAAAAA`: the `object` field of `object-get`, 39 bytes. */
export function formatObjectName({ incarnation, id }: ObjectName): string {
  return `${incarnation}.${id}`;
}

/** Undefined: the string is invalid. */
export function parseObjectName(text: string): ObjectName | undefined {
  const [, incarnation, id] = (text.length === 39 && nameForm.exec(text)) || [];
  return incarnation && id ? { incarnation, id } : undefined;
}

function isAddress(address: string): boolean {
  const match = socket.exec(address);
  return match ? Number(match[1] ?? 0) <= 65_535 : memory.test(address);
}

function badKey(key: string, detail: string): StoreError {
  return new StoreError('bad_key', { key, detail });
}
