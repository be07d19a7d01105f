import { warn } from './warning.ts';

/** References to the values of stored events. Their objects go with those events, whoever else has got the reference. */
const borrowed = new WeakSet<object>();

export function lent<Ref extends object>(ref: Ref): Ref {
  borrowed.add(ref);
  return ref;
}

/** Wraps how a producer encodes references, so that it warns of the first one that belongs to an event. */
export function warningOfBorrowed<Value extends object, Key>(encode: (value: Value) => Key): (value: Value) => Key {
  let hasWarned = false;
  return (value) => {
    if (!hasWarned && borrowed.has(value)) {
      hasWarned = true;
      warn(
        'The "ref" of an event was sent to a topic. Its object goes with that event, so consumers may find it missing. Send "await event.get()" instead.',
      );
    }
    return encode(value);
  };
}
