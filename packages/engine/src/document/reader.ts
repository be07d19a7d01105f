import { warnOfUnknown } from '@muster/base';
import { EngineError } from '../errors.ts';
import { wrongValue } from './new-node.ts';
import { strictPath, withPaths } from './paths.ts';
import type { DocumentNode, Filter, Question, TextOptions } from './queries.ts';
import { page } from './queries.ts';
import { rootId, volatileId } from './tree.ts';

/** A node, or its id. An id is a small text that may travel anywhere, also into other nodes. */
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
    warnOfUnknown(given, ['name', 'type', 'depth', 'count', 'after'], is);
    // JSON, in which a transaction notes its questions, has no Infinity.
    const filter = {
      ...given,
      ...(given.depth === Infinity && { depth: Number.MAX_SAFE_INTEGER }),
      ...(typeof given.name === 'number' && { name: String(given.name) }),
    };
    const earlier: DocumentNode[] = [];
    for (let { after } = filter; ;) {
      const nodes = (await this.ask({ is, id, filter: { ...filter, after }, isWhole: true })) as DocumentNode[];
      // Only an owner of an earlier build has more.
      if (filter.count !== undefined || nodes.length !== page) return earlier.concat(nodes);
      earlier.push(...nodes);
      after = nodes.at(-1)?.id;
    }
  }

  /**
   * All nodes with a path, each of them once.
   * @example
   * const machines = await document.find('/machines/*');
   * @throws EngineError `bad_options` for a wrong path, and for more than 10,000 nodes
   */
  async find(path: string): Promise<DocumentNode[]> {
    return (await this.ask({ is: 'find', path: strictPath(path, false) })) as DocumentNode[];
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
   * Replaces each `%{path}` in a text by the values of that path.
   * @example
   * await document.substitute('ping %{/machines/web-1.address}');
   * @throws EngineError `not_found` for a path without any value
   */
  async substitute(text: string, options: TextOptions = {}): Promise<string> {
    warnOfUnknown(options, ['separator', 'quote'], 'substitute');
    const strict = withPaths(text, (path) => `%{${strictPath(path, true)}}`);
    return (await this.ask({ is: 'text', text: strict, options: { ...options } })) as string;
  }

  /** The path of a node, as people read it. @throws EngineError `not_found` */
  async pathOf(ref: NodeRef): Promise<string> {
    return (await this.ask({ is: 'path', id: idOf(ref) })) as string;
  }
}
