import type { ActorsOptions } from '../actors-options.ts';
import type { MessageLife } from '../journal/held-events.ts';
import type { Life } from '../journal/lives.ts';
import type { Message } from './message.ts';

interface Ends extends Pick<ActorsOptions, 'fail'> {
  /** Deletes the actor. */
  readonly erase: () => void;
}

/** What one message may do to its durable actor. A reminder is used up with the first events of its handler, or when that returns. */
export function messageLife(message: Message, { journal, schedule }: Life, { erase, fail }: Ends): MessageLife {
  return {
    record: (events, saved) => {
      if (schedule === undefined) return journal.record(events, saved);
      schedule.useUp(message.reminder, (end) => journal.record(events, saved, end));
      schedule.use();
    },
    change: (operation, payload) => {
      if (operation === 'delete') return erase();
      const refusal = schedule?.remind(payload, message.reminder);
      if (refusal !== undefined) fail(message.job, refusal);
      return refusal;
    },
    returned: () => (schedule?.useUp(message.reminder, (end) => end && journal.change(end)), schedule?.use()),
  };
}
