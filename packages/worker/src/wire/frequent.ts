/**
 * The messages that every job or batch needs, spelled out. V8 compiles this to a few instructions, while a loop over the names of all
 * layouts has to look up each field. A test compares them with their layouts.
 */
import type { FieldWriter, Reader } from '@muster/rexi';
import { bytes, flag, optional, rest, u32, u48 } from '@muster/rexi';
import { f64, name, text, texts, trace } from './fields.ts';
import type { FromExecutor, ToExecutor } from './messages.ts';

/** Writes and reads the fields of a message, and its payload. */
export interface Form<W> {
  write(outbox: FieldWriter, message: W): void;
  read(fields: Reader): W;
}

export type Forms<W extends { readonly type: string }> = {
  readonly [T in W['type']]?: Form<Extract<W, { readonly type: T }>>;
};

const optionalSize = optional(u32);
const optionalTrace = optional(trace);
const optionalTask = optional(u48);

export const frequentToExecutor: Forms<ToExecutor> = {
  run: {
    write(outbox, message) {
      u48.write(outbox, message.task);
      flag.write(outbox, message.alone);
      optionalSize.write(outbox, message.inlineUpTo);
      optionalTrace.write(outbox, message.trace);
      optionalTask.write(outbox, message.actor);
      f64.write(outbox, message.timeLeft);
      name.write(outbox, message.job);
      text.write(outbox, message.ref);
      bytes.write(outbox, message.shard);
      rest.write(outbox, message.args);
    },
    read: (fields) => ({
      type: 'run',
      task: u48.read(fields),
      alone: flag.read(fields),
      inlineUpTo: optionalSize.read(fields),
      trace: optionalTrace.read(fields),
      actor: optionalTask.read(fields),
      timeLeft: f64.read(fields),
      job: name.read(fields),
      ref: text.read(fields),
      shard: bytes.read(fields),
      args: rest.read(fields),
    }),
  },
};

export const frequentFromExecutor: Forms<FromExecutor> = {
  taken: {
    write: (outbox, { task }) => u48.write(outbox, task),
    read: (fields) => ({ type: 'taken', task: u48.read(fields) }),
  },
  rows: {
    write(outbox, { task, count, batch }) {
      u48.write(outbox, task);
      u32.write(outbox, count);
      rest.write(outbox, batch);
    },
    read: (fields) => ({ type: 'rows', task: u48.read(fields), count: u32.read(fields), batch: rest.read(fields) }),
  },
  reply: {
    write(outbox, { task, keys, value }) {
      u48.write(outbox, task);
      texts.write(outbox, keys);
      rest.write(outbox, value);
    },
    read: (fields) => ({ type: 'reply', task: u48.read(fields), keys: texts.read(fields), value: rest.read(fields) }),
  },
};
