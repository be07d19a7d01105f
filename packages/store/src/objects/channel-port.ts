// Adapts a link's channel to an `ObjectPort`, so that object transfers share the link with other messages.

import type { Channel, Message } from '@muster/rexi';
import type { ObjectPort, ObjectPortHandler } from './object-port.ts';
import type { ObjectAnswer } from './transfer.ts';

/**
 * An object port for a channel that is also used for other messages. The owner of the channel passes on its messages.
 */
export interface PassedPort extends ObjectPort {
  /** Handles a message. Returns false if it does not concern objects. */
  pass(message: Message): boolean;
  /** The link has ended. */
  over(reason: string): void;
}

/** `close` is called when the port is no longer used. */
export function channelPort(channel: Pick<Channel, 'send'>, close: () => void): PassedPort {
  let handler: ObjectPortHandler | undefined;
  let reason: string | undefined;
  return {
    send: (message, left) => channel.send(message, left && (() => (left(), message))),
    handle(given) {
      handler = given;
      if (reason !== undefined) given.ended(reason);
    },
    close,
    pass(message) {
      if (!isAnswer(message)) return false;
      handler?.message(message);
      return true;
    },
    over(why) {
      if (reason !== undefined) return;
      reason = why;
      handler?.ended(why);
    },
  };
}

function isAnswer(message: Message): message is ObjectAnswer {
  return message.type === 'object-head' || message.type === 'object-chunk' || message.type === 'object-end';
}
