// The client's side of resuming a session over a new link: sends `session-resume`, and waits for the answer.
import { ProtocolError } from '@muster/base';
import type { Constants } from '../constants.ts';
import { checkRole, encodeMessage, trafficOf, readMessage } from '../message/codec.ts';
import type { Message, SessionRefused } from '../message/message.ts';
import type { Clock, Link, LinkEnd } from '../seams.ts';
import { Inbox } from './inbox.ts';
import { Outbox } from './outbox.ts';
import { badState } from './frame.ts';

/** The answer to an attempt to resume a session. */
export type ResumeAnswer =
  /** The session continues: pass the link to the channel's `move` in this tick. */
  | { readonly is: 'resumed'; readonly read: number }
  | { readonly is: 'refused'; readonly refusal: SessionRefused }
  /** Unknown: try again with another link. */
  | { readonly is: 'unanswered'; readonly end: LinkEnd };

export interface ResumeOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly session: number;
  /** The last frame of the session that was read. The old link must be destroyed. */
  readonly read: number;
  /** Called once, unless the attempt was cancelled. */
  readonly answered: (answer: ResumeAnswer) => void;
}

/**
 * Asks to resume a session over a new link. Until the answer, this side sends nothing else, because the next frame
 * belongs to the session. The returned function cancels the attempt and destroys the link.
 */
export function resume(link: Link, { clock, constants, session, read, answered }: ResumeOptions): () => void {
  const inbox = new Inbox(constants);
  let open = true;
  const settle = (answer: ResumeAnswer): void => {
    if (!open) return;
    open = false;
    timeout.cancel();
    answered(answer);
  };
  const end = (code: number, reason: string): void => {
    link.close(code, reason);
    settle({ is: 'unanswered', end: { by: 'self', code, reason } });
  };
  const hear = (message: Message | undefined): void => {
    if (message === undefined) return; // An optional message of a later build.
    checkRole(link.peer.role, message.type);
    if (message.type === 'session-resumed') {
      if (message.session !== session) throw badState(`resumed session ${message.session}, and not ${session}`);
      settle({ is: 'resumed', read: message.read });
    } else if (message.type === 'session-refused') {
      settle({ is: 'refused', refusal: message });
      link.abort('the session was refused');
    } else if (message.type !== 'heartbeat' && message.type !== 'session-ack') {
      throw badState(`sent "${message.type}" before it resumed the session`);
    }
  };
  const timeout = clock.after(constants.connect, () => {
    link.abort('the session was not resumed in time');
    settle({ is: 'unanswered', end: { by: 'self', code: 1006, reason: 'the session was not resumed in time' } });
  });
  link.handle({
    borrows: true, // Nothing of a frame is kept.
    frame(bytes) {
      try {
        for (const message of inbox.take(bytes)) if (open) hear(readMessage(message));
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        end(error.closeCode, error.message);
      }
    },
    drained: () => undefined,
    ended: (how) => settle({ is: 'unanswered', end: how }),
  });
  const outbox = new Outbox(constants);
  outbox.push(
    trafficOf('session-resume'),
    encodeMessage({ type: 'session-resume', session, read }, link.peer.supports),
  );
  const frame = outbox.next();
  if (frame !== undefined) link.send(frame);
  return () => {
    if (!open) return;
    open = false;
    timeout.cancel();
    link.abort('the attempt to resume was cancelled'); // A reset, because the peer may already use the link for the session, and a reset does not end the session.
  };
}
