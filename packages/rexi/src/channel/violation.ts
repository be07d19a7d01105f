import { ProtocolError } from '@muster/base';
import { CloseCode } from '../close-code.ts';

/** The peer sent something that contradicts the state of the conversation. */
export function badState(what: string): ProtocolError {
  return new ProtocolError(CloseCode.badState, `The peer ${what}.`);
}

export function tooLarge(what: string): ProtocolError {
  return new ProtocolError(CloseCode.tooLarge, `The peer sent ${what}.`);
}
