// Looks up the key or value behind a placeholder from `lazy`, so that codecs can send it without fetching it.

/** All values from `lazy`, with their references. Checking them does not access the value. */
export const knownLazy: WeakMap<
  object,
  { readonly ref: { readonly key: string }; readonly value: object | undefined }
> = new WeakMap();

/** The key of a value from `lazy`. Undefined for other values. */
export function lazyKey(value: object): string | undefined {
  return knownLazy.get(value)?.ref.key;
}

/** The fetched value of a value from `lazy`, if any. */
export function lazyValue(value: object): object | undefined {
  return knownLazy.get(value)?.value;
}
