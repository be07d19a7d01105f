// Registers hooks of Node's module loader.
import * as nodeModule from 'node:module';

/**
 * Hooks of Node's loader that may run in two ways: in a thread of their own, where `next` gives promises, and in the thread that loads,
 * where it gives results.
 */
export interface Hooks {
  readonly initialize?: (from: string) => void;
  readonly resolve: Hook;
  readonly load?: Hook;
}

/** The signature that `resolve` and `load` share. The first is called with a name, the second with a URL. */
export type Hook = (
  what: string,
  context: HookContext,
  next: (what: string, context?: HookContext) => unknown,
) => unknown;

export interface HookContext {
  readonly conditions?: readonly string[];
  readonly parentURL?: string | undefined;
  readonly format?: string | null | undefined;
  /** Node's own `load` returns this in place of the file's content. */
  readonly source?: string;
}

type Register = (hooks: Pick<Hooks, 'resolve' | 'load'>) => void;

const { registerHooks: register } = nodeModule as unknown as { readonly registerHooks?: Register };

/** Whether hooks run in the thread that loads. */
export const hasHooksInThread: boolean = register !== undefined;

/** Whether Node has loaded code of users before ours. */
export const hasPreloads: boolean = /(?:^|[\s"])(?:-r|--require|--import|--(?:experimental-)?loader)(?=[\s="]|$)/.test(
  // oxlint-disable-next-line no-restricted-globals -- the options of this process decide which hooks it has
  [...process.execArgv, process.env['NODE_OPTIONS']].join(' '),
);

/**
 * Registers the hooks of a module, `url`. Node 20 can only run them in another thread, and later versions warn of that (DEP0205).
 */
export function registerHooks(url: URL, hooks: Hooks, data: string = ''): void {
  if (register === undefined) return nodeModule.register(url, { data });
  const { initialize, ...own } = hooks;
  initialize?.(data);
  register(own);
}

/** Sets a variable in the thread of the hooks, which has a copy of the environment from its start. */
export function tellHooks(name: string, value: string): void {
  const code = `process.env.${name} = ${JSON.stringify(value)}`;
  if (register === undefined) nodeModule.register(`data:text/javascript,${encodeURIComponent(code)}`);
}

/** Goes on with the result, which may be a promise. */
export function after(result: unknown, go: (result: object) => unknown): unknown {
  return result instanceof Promise ? result.then(go) : go(result as object);
}

/** The result of `first`, which may be a promise, or of `second` if that fails. */
export function either(first: () => unknown, second: () => unknown): unknown {
  try {
    const found = first();
    return found instanceof Promise ? found.catch(second) : found;
  } catch {
    return second();
  }
}
