// Translates between WebSocket close codes and those of this protocol, and shortens close reasons to fit.
import { CloseCode } from '../close-code.ts';

/** Maximum length of a close reason in bytes (RFC 6455, 5.5). */
const reasonBytes = 123;

/** Codes that WebSocket libraries send themselves, and the equivalent codes of this protocol. */
const standard: ReadonlyMap<number, number> = new Map([
  [1002, CloseCode.badFrame],
  [1003, CloseCode.badFrame],
  [1007, CloseCode.badFrame],
  [1008, CloseCode.badFrame],
  [1009, CloseCode.tooLarge],
  // A close frame without a code means the same as no close frame.
  [1005, 1006],
]);

/** Translates the code of a received close frame. */
export function codeFromWire(code: number): number {
  return standard.get(code) ?? code;
}

/** Translates a violation that `ws` has found. `ws` has sent the standard code to the peer. */
export function codeOfViolation(error: Error & { code?: string }): number {
  return error.code === 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH' ? CloseCode.tooLarge : CloseCode.badFrame;
}

/** Shortens a reason to the maximum length, between characters. */
export function cutReason(reason: string): string {
  const bytes = Buffer.from(reason);
  if (bytes.length <= reasonBytes) return reason;
  let end = reasonBytes;
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end--; // These bytes belong to the previous character.
  return bytes.toString('utf8', 0, end);
}
