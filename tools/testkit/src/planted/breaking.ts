// Helpers that plant bugs by patching prototypes of the real code. Planted bugs prove that the simulation finds
// mistakes.
import { Channel } from '@muster/rexi';
import type { SimulateOptions } from '../simulate.ts';

/** A bug that can be planted to test the checker. It breaks one rule until it is removed. */
export interface Planted {
  readonly name: string;
  /** The rule that it breaks. */
  readonly breaks: string;
  /** The runs in which it shows, if ordinary ones hardly ever meet it. */
  readonly showsIn?: Omit<SimulateOptions, 'seed'>;
  /** Plants the bug in all existing and future instances. The returned function removes it. */
  readonly plant: () => () => void;
}

/** Replaces a method by the result of `make`. The returned function restores it. */
export function swap<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  make: (real: T[Name]) => T[Name],
): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
  if (descriptor === undefined) throw new Error(`Cannot plant a bug: there is no method "${String(name)}".`);
  Object.defineProperty(prototype, name, { ...descriptor, value: make(descriptor.value as T[Name]) });
  return () => void Object.defineProperty(prototype, name, descriptor);
}

type Override<T, Method> = Method extends (...args: infer Args) => infer Result
  ? (this: T, real: (...args: Args) => Result, ...args: Args) => Result
  : never;

/** Like `swap`, for a method that needs its instance. It gets the real method, bound to that instance, before its own arguments. */
export function override<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  method: NoInfer<Override<T, T[Name]>>,
): () => void {
  return swap(prototype, name, (real) => {
    return function overridden(this: T, ...args: unknown[]): unknown {
      return Reflect.apply(method, this, [(real as () => unknown).bind(this), ...args]);
    } as T[Name];
  });
}

/** Replaces the value of a getter by the result of `make`. The returned function restores it. */
export function fix<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  make: (real: T[Name], of: T) => T[Name],
): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
  const real = descriptor?.get;
  if (descriptor === undefined || real === undefined)
    throw new Error(`Cannot plant a bug: there is no getter "${String(name)}".`);
  Object.defineProperty(prototype, name, {
    ...descriptor,
    get(this: T) {
      return make(real.call(this) as T[Name], this);
    },
  });
  return () => void Object.defineProperty(prototype, name, descriptor);
}

export function all(...undo: readonly (() => void)[]): () => void {
  return () => undo.forEach((one) => one());
}

/** Drops all messages of this type instead of sending them. */
export function unsaid(type: string): () => void {
  return override(Channel.prototype, 'send', (real, message, atHandOver) => {
    if (message.type !== type) real(message, atHandOver);
  });
}

/** Sends every cast twice. */
export function castsTwice(): () => void {
  return override(Channel.prototype, 'send', (real, message, atHandOver) => {
    real(message, atHandOver);
    if (message.type === 'cast') real(message, atHandOver);
  });
}
