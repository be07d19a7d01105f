// The transcript of a handshake: the fields that both sides sign, and their encoding as bytes.
import type { Role } from '../seams.ts';

/** The WebSocket subprotocol. Every proof covers this version. */
export const subprotocol = 'rexi.1';

/** Size of a nonce in bytes. */
export const nonceBytes = 32;

/** A listener proves itself with the key of this role, whatever it is called inside. */
export const listenerRole: Role = 'worker';

/** The fields of a handshake that both sides sign with their proofs. */
export interface Transcript {
  /** The role that the client wants. */
  readonly role: Role;
  readonly serverNonce: Uint8Array;
  readonly clientNonce: Uint8Array;
  readonly clientId: string;
  readonly clientIncarnation: string;
  readonly serverId: string;
  readonly serverIncarnation: string;
  /** `host:port` as the client dialled it, so that a proof is not valid for another address. */
  readonly authority: string;
  /** Identifies the TLS connection, so that a proof is not valid on another one. Empty without TLS. */
  readonly binding: Uint8Array;
}

/** The side that proves. It is part of the proof, so that a proof cannot be sent back to its author. */
export type Side = 'client' | 'server';

/** The bytes that are authenticated and signed: each field after its 16-bit length, in this order. */
export function transcriptBytes(side: Side, about: Transcript): Uint8Array {
  const fields = [
    subprotocol,
    side,
    about.role,
    about.serverNonce,
    about.clientNonce,
    about.clientId,
    about.clientIncarnation,
    about.serverId,
    about.serverIncarnation,
    about.authority,
    about.binding,
  ];
  return Buffer.concat(fields.flatMap(fieldBytes));
}

/** A field after its 16-bit length. */
export function fieldBytes(value: string | Uint8Array): Uint8Array[] {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  const length = Buffer.alloc(2);
  length.writeUInt16BE(bytes.length);
  return [length, bytes];
}
