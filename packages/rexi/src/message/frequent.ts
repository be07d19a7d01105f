import type { FieldWriter, Reader } from './layout.ts';
import { bytes, list, rest, u32, u48, u8 } from './layout.ts';
import { layouts } from './layouts.ts';
import type { Cast, Message, MessageType } from './message.ts';

/** Writes and reads the fields of the first release, behind the tag. */
export interface Form<M extends Message = Message> {
  write(writer: FieldWriter, message: M): void;
  read(reader: Reader): M;
}

export type Forms = { readonly [Type in MessageType]?: Form<Extract<Message, { type: Type }>> };

const { job, inlineUpTo, trace } = layouts.cast.fields;

const parts = list<Cast['parts'][number]>(
  {
    says: '',
    write(writer, { counter, shard }) {
      u48.write(writer, counter);
      bytes.write(writer, shard);
    },
    read: (reader) => ({ counter: u48.read(reader), shard: bytes.read(reader) }),
  },
  10,
);

/**
 * The messages that every job or batch needs, spelled out. V8 compiles this to a few instructions, while a loop over the names of all
 * layouts has to look up each field. Together with `writeAtOnce`, it saves about 3 % of a call's time.
 * Tests compare every message with its layout.
 */
export const frequent: Forms = {
  cast: {
    write(writer, message) {
      job.write(writer, message.job);
      u32.write(writer, message.timeLeft);
      u8.write(writer, message.priority);
      inlineUpTo.write(writer, message.inlineUpTo);
      trace.write(writer, message.trace);
      bytes.write(writer, message.args);
      parts.write(writer, message.parts);
    },
    read: (reader) => ({
      type: 'cast',
      job: job.read(reader),
      timeLeft: u32.read(reader),
      priority: u8.read(reader),
      inlineUpTo: inlineUpTo.read(reader),
      trace: trace.read(reader),
      args: bytes.read(reader),
      parts: parts.read(reader),
    }),
  },
  reply: {
    write(writer, { counter, value }) {
      u48.write(writer, counter);
      rest.write(writer, value);
    },
    read: (reader) => ({ type: 'reply', counter: u48.read(reader), value: rest.read(reader) }),
  },
  rows: {
    write(writer, { counter, first, count, batch }) {
      u48.write(writer, counter);
      u48.write(writer, first);
      u32.write(writer, count);
      rest.write(writer, batch);
    },
    read: (reader) => ({
      type: 'rows',
      counter: u48.read(reader),
      first: u48.read(reader),
      count: u32.read(reader),
      batch: rest.read(reader),
    }),
  },
};
