// Formats and parses the keys of objects in an object server.

import { StoreError } from '../errors.ts';
import { checkKeyText } from '../objects/object-key.ts';

/** Identifies an object: its server instance and its ID. */
export interface ServerKey {
  /** The server's instance: 16 lower-case hexadecimal digits. A restarted server has none of its old objects. */
  readonly instance: string;
  /** 128 random bits, base64url: 22 characters. */
  readonly id: string;
  /** The address for other machines: `ws://…` or `wss://…`. Absent: only its own machine can reach it. */
  readonly address?: string | undefined;
}

/*
 *     s1.89abcdef01234567.AAAAAAAAAAAAAAAAAAAAAA.ws://10.0.0.1:7201
 *     version, instance, id, address
 */
const anId = 'A'.repeat(22);
const idForm = /^[A-Za-z0-9_-]{21}[AQgw]$/;
const form = /^s1\.([0-9a-f]{16})\.([A-Za-z0-9_-]{21}[AQgw])(?:\.(wss?:\/\/[A-Za-z0-9.:[\]-]{1,90}))?$/;

/** @throws StoreError `bad_key` for invalid fields */
export function formatServerKey({ instance, id, address }: ServerKey): string {
  const text = `s1.${instance}.${id}${address === undefined ? '' : `.${address}`}`;
  if (parseServerKey(text) === undefined)
    throw new StoreError('bad_key', { key: text, detail: 'its fields do not fit' });
  return text;
}

/**
 * A fast format for the keys of one server, which only checks their start and end, because clients mostly see these
 * keys.
 * @throws StoreError `bad_key` for an invalid server
 */
export function keysOf(server: Omit<ServerKey, 'id'>): {
  keyOf(id: string): string;
  /** Undefined: it is not a key of this server. */
  idOf(key: string): string | undefined;
} {
  const [front = '', back = ''] = formatServerKey({ ...server, id: anId }).split(anId);
  const size = front.length + anId.length + back.length;
  return {
    keyOf: (id) => `${front}${id}${back}`,
    idOf(key) {
      if (key.length !== size || !key.startsWith(front) || !key.endsWith(back)) return undefined;
      const id = key.slice(front.length, front.length + anId.length);
      return idForm.test(id) ? id : undefined;
    },
  };
}

/** Undefined: the string is invalid. */
export function parseServerKey(text: string): ServerKey | undefined {
  const [, instance, id, address] = form.exec(checkKeyText(text)) ?? [];
  return instance && id ? { instance, id, address } : undefined;
}
