// The binary encodings of the fields in messages between agent and executor.
import type { Field, Trace } from '@muster/rexi';
import { bytes, isShortAscii, StringCache, malformed, u32, u8, writeAscii } from '@muster/rexi';
import { maxLines } from './notice.ts';
import type { Traced } from './messages.ts';

export const f64: Field<number> = {
  says: 'f64',
  write(outbox, value) {
    const at = outbox.reserve(8);
    outbox.bytes.writeDoubleBE(value, at);
  },
  read: (fields) => fields.bytes.readDoubleBE(fields.take(8)),
};

/** Unlike texts between machines, it has no maximum length, and invalid characters are replaced. */
export const text: Field<string> = {
  says: 'u32 length, then UTF-8',
  write(outbox, value) {
    const isShort = isShortAscii(value);
    const size = isShort ? value.length : Buffer.byteLength(value);
    u32.write(outbox, size);
    const at = outbox.reserve(size);
    if (isShort) writeAscii(outbox.bytes, at, value);
    else outbox.bytes.write(value, at);
  },
  read(fields) {
    const size = u32.read(fields);
    const at = fields.take(size);
    return fields.bytes.toString('utf8', at, at + size);
  },
};

const names = new StringCache();

/** A string that recurs, such as a job's name. Decoded strings are cached. */
export const name: Field<string> = {
  ...text,
  read(fields) {
    const size = u32.read(fields);
    const at = fields.take(size);
    return names.read(fields.bytes, at, at + size) ?? fields.bytes.toString('utf8', at, at + size);
  },
};

/** A list of byte strings, limited to the maximum number of lines in a notice plus one for dropped lines. */
export const lines: Field<readonly Uint8Array[]> = {
  says: 'u32 count, then each after its length',
  write(outbox, values) {
    u32.write(outbox, values.length);
    for (const value of values) bytes.write(outbox, value);
  },
  read(fields) {
    const count = u32.read(fields);
    if (count > maxLines + 1) throw malformed(`has a notice of ${count} lines; the limit is ${maxLines + 1}`);
    return Array.from({ length: count }, () => bytes.read(fields));
  },
};

/** Maximum number of references in a value. */
const maxTexts = 2 ** 17;

export const texts: Field<readonly string[]> = {
  says: 'u32 count, then the texts',
  write(outbox, values) {
    u32.write(outbox, values.length);
    for (const value of values) text.write(outbox, value);
  },
  read(fields) {
    const values: string[] = [];
    const count = u32.read(fields);
    if (count > maxTexts) throw malformed(`has a list of ${count} texts; the limit is ${maxTexts}`);
    while (values.length < count) values.push(text.read(fields));
    return values;
  },
};

export function oneOf<const T extends string>(...values: readonly T[]): Field<T> {
  return {
    says: `u8: ${values.join(', ')}`,
    write: (outbox, value) => u8.write(outbox, values.indexOf(value)),
    read(fields) {
      const value = values[u8.read(fields)];
      if (value === undefined) throw malformed(`has none of the values ${values.join(', ')}`);
      return value;
    },
  };
}

/** A trace context. An empty string stands for an absent part. */
export const trace: Field<Trace> = {
  says: 'three texts',
  write(outbox, { traceparent = '', tracestate = '', correlationId = '' }) {
    for (const part of [traceparent, tracestate, correlationId]) text.write(outbox, part);
  },
  read(fields) {
    const [traceparent, tracestate, correlationId] = [text.read(fields), text.read(fields), text.read(fields)];
    return {
      ...(traceparent !== '' && { traceparent }),
      ...(tracestate !== '' && { tracestate }),
      ...(correlationId !== '' && { correlationId }),
    };
  },
};

export const traced: Field<Traced> = {
  says: 'a text and a number',
  write(outbox, { baggage, arrivedAt }) {
    text.write(outbox, baggage);
    f64.write(outbox, arrivedAt);
  },
  read: (fields) => ({ baggage: text.read(fields), arrivedAt: f64.read(fields) }),
};
