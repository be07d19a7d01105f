/** The source text of a built-in class, in every realm. */
const builtIn = /^function (\w+)\(\) \{ \[native code\] \}$/;

/**
 * Finds the local counterpart of a built-in prototype from another realm, such as `node:vm`, Jest and Vitest create.
 */
export class Realms {
  readonly #own: ReadonlyMap<string, object>;
  readonly #known: WeakMap<object, { readonly own: object | undefined }> = new WeakMap();

  /** `own`: the prototypes of this realm. */
  constructor(own: Iterable<object>) {
    this.#own = new Map(Array.from(own, (prototype) => [prototype.constructor.name, prototype]));
  }

  /** Undefined: the prototype belongs to a class or object of a user. */
  ownOf(prototype: object): object | undefined {
    const known = this.#known.get(prototype) ?? { own: this.#find(prototype) };
    this.#known.set(prototype, known);
    return known.own;
  }

  #find(prototype: object): object | undefined {
    const made: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value;
    // Instances may define `constructor` themselves, and any class can be called `Date`.
    if (typeof made !== 'function' || made.prototype !== prototype) return undefined;
    // The fake timers of Jest and Sinon put a subclass in the place of `Date`.
    const parent = Object.hasOwn(made, 'isFake') ? (Object.getPrototypeOf(prototype) as object | null) : null;
    const date = this.#own.get('Date');
    if (parent !== null && this.ownOf(parent) === date) return date;
    const [, name = ''] = builtIn.exec(Function.prototype.toString.call(made)) ?? [];
    return this.#own.get(name);
  }
}
