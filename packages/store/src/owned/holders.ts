/*
 * Keeps one holder for each token in this process. Two holders of one token would release it under each other. So a text that is
 * decoded twice, as when an object is twice in a value, gives the same holder.
 */

interface Holder {
  readonly isOver: boolean;
}

/** The holder that each text was last decoded to. */
const holders = new Map<string, WeakRef<Holder>>();

const collected = new FinalizationRegistry<string>((text) => {
  if (holders.get(text)?.deref() === undefined) holders.delete(text);
});

/** The holder to which this text was decoded in this process, if that still holds its object. */
export function holderOf(text: string): Holder | undefined {
  const holder = holders.get(text)?.deref();
  return holder?.isOver === false ? holder : undefined;
}

/** The holder of this text. If there is none, it is made. */
export function soleHolder<T extends Holder>(text: string, make: () => T): T {
  const known = holderOf(text);
  if (known !== undefined) return known as T;
  const holder = make();
  holders.set(text, new WeakRef(holder));
  collected.register(holder, text);
  return holder;
}
