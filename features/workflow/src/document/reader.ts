/** The read methods of a workflow's document, which `Document` and `Transaction` share. */
import { refuseUnknown } from '@muster/base';
import { EngineError } from '../errors.ts';
import { wrongValue } from './new-node.ts';
import { parsePath, strictPath, withPaths } from './paths.ts';
import type { DocumentNode, Filter, Question, TextOptions } from './queries.ts';
import { rootId, volatileId } from './tree.ts';

/** A node, or its id. An id is a short string that you can send anywhere, also to other nodes. */
export type NodeRef = string | { readonly id: string };

export function idOf(ref: NodeRef): string {
  const id = typeof ref === 'string' ? ref : (ref as { readonly id?: unknown } | undefined)?.id;
  if (typeof id !== 'string') throw wrongValue('a node or its id is needed', ref);
  return id;
}

/** Reads nodes of a document. Each call sees one revision, whatever the size of the document. */
export abstract class Reader {
  /** The node above all. */
  readonly root: string = rootId;
  /** Scratch: no snapshot, restore or export touches what is below it. Its path is `/volatile`. */
  readonly volatile: string = volatileId;

  protected abstract ask(question: Question): Promise<unknown>;

  /** `undefined`: there is no such node. @throws EngineError */
  async get(ref: NodeRef): Promise<DocumentNode | undefined> {
    const [node] = await this.getMany([ref]);
    return node;
  }

  /** The nodes in the same order; `undefined` for those that are not there. @throws EngineError */
  async getMany(refs: readonly NodeRef[]): Promise<(DocumentNode | undefined)[]> {
    return (await this.ask({ is: 'get', ids: refs.map(idOf) })) as (DocumentNode | undefined)[];
  }

  /** The nodes directly below another one, in order. @throws EngineError */
  async children(of: NodeRef = rootId, filter: Filter = {}): Promise<DocumentNode[]> {
    return await this.#list('children', idOf(of), filter);
  }

  /**
   * The nodes anywhere below another one, parents first.
   * @example
   * const disks = await document.descendants(machine, { type: 'disk', count: 100 });
   * const more = await document.descendants(machine, { type: 'disk', count: 100, after: disks.at(-1)?.id });
   * @throws EngineError
   */
  async descendants(of: NodeRef = rootId, filter: Filter = {}): Promise<DocumentNode[]> {
    return await this.#list('descendants', idOf(of), filter);
  }

  async #list(is: 'children' | 'descendants', id: string, given: Filter): Promise<DocumentNode[]> {
    refuseUnknown(given, ['name', 'type', 'depth', 'count', 'after'], is);
    // JSON, in which a transaction notes its questions, has no Infinity.
    const filter = {
      ...given,
      ...(given.depth === Infinity && { depth: Number.MAX_SAFE_INTEGER }),
      ...(typeof given.name === 'number' && { name: String(given.name) }),
    };
    return (await this.ask({ is, id, filter, isWhole: true })) as DocumentNode[];
  }

  /**
   * All nodes with a path, each of them once, parents first. If no node is named `a.b`, `/a.b` finds the node `a` if that has a field `b`.
   * `/site/~ID` finds a node without a name. Encode special characters as in a URL: `%2F` for a slash, `%2E` for a dot in a field's name,
   * `%5B` and `%5D` for brackets at the end of a name, and `%25` for a `%` before two hexadecimal digits.
   * @example
   * const machines = await document.find('/machines/*');
   * @throws EngineError `bad_options` for a wrong path, and for more than 10,000 nodes
   */
  async find(path: string): Promise<DocumentNode[]> {
    const [ofNode, ofField] = [strictPath(path, false), strictPath(path, true)];
    const nodes = (await this.ask({ is: 'find', path: ofNode })) as DocumentNode[];
    if (nodes.length > 0 || ofField === ofNode) return nodes;
    try {
      const { attribute = '' } = parsePath(ofField);
      const holders = (await this.ask({ is: 'find', path: ofField })) as DocumentNode[];
      return holders.filter(({ fields }) => Object.hasOwn(fields, attribute));
    } catch (error) {
      if (error instanceof EngineError && ['bad_options', 'not_declared'].includes(error.code)) return [];
      throw error;
    }
  }

  /** The one node with a path. @throws EngineError `not_found`, or `ambiguous` with the number of nodes */
  async one(path: string): Promise<DocumentNode> {
    const [node, ...others] = await this.find(path);
    if (node === undefined) throw new EngineError('not_found', { detail: path });
    if (others.length > 0) throw new EngineError('ambiguous', { detail: `${path} has ${others.length + 1} nodes` });
    return node;
  }

  /** The values of an attribute, as in `/machines/*.address`: the last dot begins it. @throws EngineError */
  async values(path: string): Promise<unknown[]> {
    return (await this.ask({ is: 'values', path: strictPath(path, true) })) as unknown[];
  }

  /**
   * Replaces each `%{path}` in a string by the values of that path, as `String()` writes them. Objects and bytes are refused. The first `}`
   * after a dot ends the path. Values are not searched for paths, so put a `%{http_code}` that must stay into a field.
   * @example
   * await document.substitute('ping %{/machines/web-1.address}');
   * @throws EngineError `not_found` for a path without any value
   */
  async substitute(text: string, options: TextOptions = {}): Promise<string> {
    refuseUnknown(options, ['separator', 'quote', 'optional'], 'substitute');
    const strict = withPaths(text, (path) => `%{${strictPath(path, true)}}`);
    return (await this.ask({ is: 'text', text: strict, options: { ...options } }).catch((cause: unknown) => {
      if (!(cause instanceof EngineError && cause.code === 'not_found')) throw cause;
      const todo = 'Check the path, or pass `{ optional: true }` for an empty string.';
      throw new EngineError('not_found', { detail: cause.detail, todo, cause });
    })) as string;
  }

  /** The path of a node, as people read it. @throws EngineError `not_found` */
  async pathOf(ref: NodeRef): Promise<string> {
    return (await this.ask({ is: 'path', id: idOf(ref) })) as string;
  }
}
