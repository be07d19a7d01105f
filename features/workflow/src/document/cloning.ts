/**
 * Lets users clone the nodes that a transaction has read. Only a proxy can tell a transaction that a missing field or the list of fields was
 * read, and `structuredClone` refuses proxies. Without one, transactions that add different fields to a node would conflict. So a clone that
 * has failed is repeated with plain copies.
 */
import { inspect, types } from 'node:util';
import type { DocumentNode } from './queries.ts';
import { isPlain } from './values.ts';

const proxies: WeakSet<object> = new WeakSet();
let isAllowed = false;

/**
 * Wraps the global `structuredClone`. Call it before the first read, since `structuredClone(await …)` looks the
 * function up before it waits.
 */
export function allowCloning(): void {
  if (isAllowed) return;
  isAllowed = true;
  const clone = structuredClone;
  Reflect.set(globalThis, 'structuredClone', (...given: Parameters<typeof clone>): unknown => {
    try {
      return clone(...given);
    } catch (error) {
      if ((error as Error | undefined)?.name !== 'DataCloneError') throw error;
      return clone(withoutProxies(given[0], new Map()), given[1]);
    }
  });
}

/** A proxy of a plain object that `structuredClone` accepts, also inside another value. */
export function cloneableProxy<T extends object>(target: T, handler: ProxyHandler<T>): T {
  const proxy = new Proxy(target, handler);
  proxies.add(proxy);
  return proxy;
}

/**
 * A node that `postMessage` and `v8.serialize` accept, which cannot be wrapped to retry. They read all its properties
 * in their order. A caller that does so gets a plain copy of the watched `fields`, and so has read all of them.
 */
export function cloneableNode(given: DocumentNode, fields: DocumentNode['fields']): DocumentNode {
  const { fields: _, ...others } = given;
  const values: Record<string, unknown> = { ...others, fields };
  const names = Object.keys(values);
  const node = {};
  let inOrder = 0;
  for (const [at, name] of names.entries()) {
    const get = (): unknown => {
      inOrder = at === 0 || at === inOrder ? at + 1 : 0;
      return inOrder === names.length && values[name] === fields ? { ...fields } : values[name];
    };
    Object.defineProperty(node, name, {
      get,
      set(value) {
        values[name] = value;
      },
      enumerable: true,
      configurable: true,
    });
  }
  return Object.defineProperty(node, inspect.custom, { value: () => values }) as DocumentNode;
}

function withoutProxies(value: unknown, copies: Map<unknown, unknown>): unknown {
  if (copies.has(value)) return copies.get(value);
  if (types.isProxy(value) && !proxies.has(value as object)) return value;
  if (!(value instanceof Map || Array.isArray(value) || isPlain(value))) return value;
  const copy: object = value instanceof Map ? new Map() : Array.isArray(value) ? [] : (Object.create(null) as object);
  copies.set(value, copy);
  for (const [key, inner] of value instanceof Map ? (value as Map<string, unknown>) : Object.entries(value))
    if (copy instanceof Map) copy.set(key, withoutProxies(inner, copies));
    else Reflect.set(copy, key, withoutProxies(inner, copies));
  return copy;
}
