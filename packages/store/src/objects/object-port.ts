// The interface through which an `ObjectClient` sends requests over a link and receives the answers.

import type { ObjectAnswer, ObjectAsk } from './transfer.ts';

/** The user of a port. */
export interface ObjectPortHandler {
  /** @throws ProtocolError if the peer violated the protocol. The owner of the port closes the link with its code. */
  message(message: ObjectAnswer): void;
  /** Called once, as the last event: the link has ended, and no more answers follow. */
  ended(reason: string): void;
}

/** The object messages of a link, which may also be used for other messages. */
export interface ObjectPort {
  /**
   * Does nothing after the end. `left` is called when the message is being sent; new requests may overtake it before.
   */
  send(message: ObjectAsk, left?: () => void): void;
  /** Set once, in the tick in which the port was created. A port that has ended reports that then. */
  handle(handler: ObjectPortHandler): void;
  /** The port is no longer used, so a link that exists only for objects may be closed. */
  close(): void;
}
