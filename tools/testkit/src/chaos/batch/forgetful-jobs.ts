// A planted bug: a catalog that forgets, after a crash, what tasks have acknowledged.
import { catalog as real } from '@muster/pipeline';

export { unit } from '@muster/pipeline';

interface CatalogEntry {
  readonly at: number;
  readonly ops: readonly { readonly op: string }[];
}

/** What this module changes. */
interface Options {
  readonly handlers: Readonly<Record<string, (state: object, ...rest: unknown[]) => unknown>>;
  readonly apply: (state: object, entry: CatalogEntry) => void;
}

const { handlers, apply, ...rest } = real.options as unknown as Options;
/** The states that have answered a call. Until then, a state is replaying its log. */
const begun = new WeakSet<object>();

const options: Options = {
  ...rest,
  handlers: Object.fromEntries(
    Object.entries(handlers).map(([name, handle]) => [
      name,
      (state: object, ...args: unknown[]) => {
        begun.add(state);
        return handle(state, ...args);
      },
    ]),
  ),
  apply: (state, { at, ops }) =>
    apply(state, { at, ops: begun.has(state) ? ops : ops.filter(({ op }) => op !== 'ack') }),
};

export const catalog: typeof real = { ...real, options: options as unknown as typeof real.options };
