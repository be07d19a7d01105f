// Files of unit tests share a process. What one leaves to the garbage collector, such as a held object, must not warn in the next.
let file = 0;

/** No finalizer runs any more for what was registered so far. */
export function forgetFinalizers(): void {
  file += 1;
}

class PerFile<T> extends FinalizationRegistry<unknown> {
  constructor(finalize: (value: T) => void) {
    super((held) => {
      const [registeredIn, value] = held as [number, T];
      if (registeredIn === file) finalize(value);
    });
  }

  override register(target: WeakKey, value: T, token?: WeakKey): void {
    super.register(target, [file, value], token);
  }
}

Object.assign(globalThis, { FinalizationRegistry: PerFile });
