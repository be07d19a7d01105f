// A parsed source file for the framework plugins: works out what its expressions stand for, and rewrites them.
import { badOptions, messageOf, orUndefined } from '@muster/base';
import type { Syntax } from '@muster/workflow/syntax';
import { childrenOf, declaredBy, declaredIn, keyOf, nameOf, namesIn, partsOf, treeOf } from '@muster/workflow/syntax';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** What an expression stands for, as far as that is known before the code runs. */
type Value =
  /** An import, a global or a member of one: `muster.Cluster.start`, `globalThis.URL`, `import.meta`. */
  | { readonly name: string }
  /** A string or a URL. `isPlace`: it is derived from the place of this file. */
  | { readonly text: string; readonly isPlace: boolean };

/** Nodes with the value of their operand. */
const transparent = new Set([
  'AwaitExpression',
  'ChainExpression',
  'TSAsExpression',
  'TSInstantiationExpression',
  'TSNonNullExpression',
  'TSSatisfiesExpression',
  'TSTypeAssertion',
]);

/** The functions that compute paths, by the names of their values. */
const functions = new Map<string, (...texts: string[]) => string | undefined>([
  ['globalThis.URL', (path, base) => new URL(path, base).href],
  ['url.URL', (path, base) => new URL(path, base).href],
  ['url.fileURLToPath', (url) => fileURLToPath(url)],
  ['url.pathToFileURL', (path) => (isAbsolute(path) ? pathToFileURL(path).href : undefined)],
  ['path.dirname', dirname],
  ['path.join', join],
  ['path.resolve', (...paths) => (paths.some(isAbsolute) ? resolve(...paths) : undefined)],
]);

export class SourceFile {
  /** Each node stands before its children. */
  readonly nodes: readonly Syntax[];
  readonly #path: string;
  readonly #code: string;
  readonly #parents: Map<Syntax, Syntax> = new Map();
  readonly #values: Map<Syntax, Value | undefined> = new Map();
  readonly #edits: { readonly start: number; readonly end: number; readonly text: string }[] = [];

  /** @throws ClusterError `bad_options` if the code cannot be parsed */
  constructor(path: string, code: string) {
    this.#path = path;
    this.#code = code;
    const nodes = [this.#parse()];
    // Grows during the loop.
    for (const node of nodes)
      for (const child of new Set(childrenOf(node))) {
        this.#parents.set(child, node);
        nodes.push(child);
      }
    this.nodes = nodes;
  }

  parentOf(node: Syntax): Syntax | undefined {
    return this.#parents.get(node);
  }

  /** The file and line of a node, for messages. */
  placeOf({ start = 0 }: Pick<Syntax, 'start'>): string {
    return `${this.#path}:${this.#code.slice(0, start).split('\n').length}`;
  }

  /** The import or global that an expression stands for, such as `muster.Cluster.start`. */
  nameOf(node: Syntax | undefined): string | undefined {
    const value = this.#valueOf(node);
    return value && 'name' in value ? value.name : undefined;
  }

  textOf(node: Syntax | undefined): string | undefined {
    const value = this.#valueOf(node);
    return value && 'text' in value ? value.text : undefined;
  }

  /** The absolute path that an expression names, as a path or URL, relative to this file. */
  pathOf(node: Syntax | undefined): string | undefined {
    const value = this.#valueOf(node);
    if (value === undefined || 'name' in value || !value.isPlace) return undefined;
    return isAbsolute(value.text) ? resolve(value.text) : orUndefined(() => fileURLToPath(value.text));
  }

  /** The statement that declares a variable, or else the scope that does, as for a parameter. Undefined: it is global. */
  declarationOf(identifier: Syntax): Syntax | undefined {
    const { name = '' } = identifier;
    const declares = (statement: Syntax): boolean =>
      importOf(statement, name) !== undefined || (statement.declare !== true && declaredIn(statement).includes(name));
    for (let scope = this.parentOf(identifier); scope !== undefined; scope = this.parentOf(scope)) {
      const statements = childrenOf(scope).map((child) => child.declaration ?? child);
      const declaration = statements.find(declares) ?? (declaredBy(scope).includes(name) ? scope : undefined);
      if (declaration !== undefined) return declaration;
    }
    return undefined;
  }

  /** Keeps the line ends of the node, so that source maps stay valid. */
  replace({ start = 0, end = 0 }: Syntax, text: string): void {
    const lines = this.#code.slice(start, end).split('\n');
    this.#edits.push({ start, end, text: text + '\n'.repeat(lines.length - 1) });
  }

  wrap({ start = 0, end = 0 }: Syntax, before: string, after: string): void {
    this.#edits.push({ start, end: start, text: before }, { start: end, end, text: after });
  }

  /** The code with all edits. */
  toString(): string {
    let code = '';
    let at = 0;
    for (const { start, end, text } of this.#edits.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
      code += this.#code.slice(at, start) + text;
      at = end;
    }
    return code + this.#code.slice(at);
  }

  #parse(): Syntax {
    try {
      return treeOf(this.#path, this.#code);
    } catch (cause) {
      const place = this.placeOf({ start: (cause as { readonly pos?: number }).pos ?? 0 });
      throw badOptions(`Muster's plugin cannot parse ${place}: ${messageOf(cause)}. Correct that line.`, { cause });
    }
  }

  #valueOf(node: Syntax | undefined): Value | undefined {
    if (node === undefined) return undefined;
    if (!this.#values.has(node)) {
      // Variables may be defined by each other.
      this.#values.set(node, undefined);
      this.#values.set(node, this.#evaluate(node));
    }
    return this.#values.get(node);
  }

  #evaluate(node: Syntax): Value | undefined {
    if (transparent.has(node.type)) return this.#valueOf(node.expression ?? node.argument);
    switch (node.type) {
      case 'Literal':
        return typeof node.value === 'string' ? { text: node.value, isPlace: false } : undefined;
      case 'TemplateElement':
        return { text: (node.value as { readonly cooked: string }).cooked, isPlace: false };
      case 'TemplateLiteral':
        return this.#apply(concatenate, childrenOf(node).toSorted(byPosition));
      case 'BinaryExpression':
        return node.operator === '+' ? this.#apply(concatenate, [node.left, node.right]) : undefined;
      case 'MetaProperty':
        return node.property?.name === 'meta' ? { name: 'import.meta' } : undefined;
      case 'ImportExpression':
        return moduleNamed(this.textOf(node.source));
      case 'MemberExpression':
        return this.#member(this.#valueOf(node.object), keyOf(node));
      case 'CallExpression':
      case 'NewExpression':
        return this.#call(node);
      case 'Identifier':
        return this.#variable(node);
      default:
        return undefined;
    }
  }

  #member(object: Value | undefined, key: string | undefined): Value | undefined {
    if (object === undefined || key === undefined) return undefined;
    if ('text' in object) return key === 'href' ? object : undefined;
    const name = key === 'default' ? object.name : `${object.name}.${key}`;
    if (name === 'import.meta.url') return { text: pathToFileURL(this.#path).href, isPlace: true };
    if (name === 'import.meta.filename' || name === 'globalThis.__filename') return { text: this.#path, isPlace: true };
    if (name === 'import.meta.dirname' || name === 'globalThis.__dirname')
      return { text: dirname(this.#path), isPlace: true };
    return { name };
  }

  #call({ callee, arguments: given = [] }: Syntax): Value | undefined {
    const name = this.nameOf(callee) ?? '';
    if (name === 'module.createRequire') return { name: 'globalThis.require' };
    if (name === 'globalThis.require' || name === 'globalThis.process.getBuiltinModule')
      return moduleNamed(this.textOf(given[0]));
    if (name === 'import.meta.resolve') {
      const path = this.textOf(given[0]);
      return path?.startsWith('.') ? { text: new URL(path, pathToFileURL(this.#path)).href, isPlace: true } : undefined;
    }
    const compute = functions.get(name);
    return compute && this.#apply(compute, given);
  }

  #apply(
    compute: (...texts: string[]) => string | undefined,
    operands: readonly (Syntax | undefined)[],
  ): Value | undefined {
    const values = operands.map((operand) => this.#valueOf(operand));
    if (!values.every((value) => value !== undefined && 'text' in value)) return undefined;
    const text = orUndefined(() => compute(...values.map((value) => value.text)));
    return text === undefined ? undefined : { text, isPlace: values.some(({ isPlace }) => isPlace) };
  }

  #variable(identifier: Syntax): Value | undefined {
    const { name = '' } = identifier;
    const declaration = this.declarationOf(identifier);
    if (declaration === undefined) return this.#member({ name: 'globalThis' }, name);
    const specifier = importOf(declaration, name);
    if (specifier !== undefined)
      return this.#member(moduleNamed(nameOf(declaration.source)), nameOf(specifier.imported) ?? 'default');
    const value = this.#declared(declaration, name);
    return value && 'text' in value && this.#isModified(declaration, name) ? undefined : value;
  }

  /** Whether a member of a variable is assigned, as in `url.pathname = path`. */
  #isModified(declaration: Syntax, name: string): boolean {
    return this.nodes.some(
      ({ type, left }) =>
        type === 'AssignmentExpression' &&
        left?.object?.name === name &&
        this.declarationOf(left.object) === declaration,
    );
  }

  /** The value of a variable that cannot change. */
  #declared({ kind, declarations = [] }: Syntax, name: string): Value | undefined {
    const assigns = ({ type, left }: Syntax): boolean =>
      (type === 'AssignmentExpression' || type.startsWith('For')) && namesIn(left).includes(name);
    if (kind !== 'const' && (kind !== 'let' || this.nodes.some(assigns))) return undefined;
    for (const { id, init } of declarations) {
      const part = partsOf(id).find(({ target, beside }) => target.name === name && beside.length === 0);
      if (part !== undefined && init)
        return part.path.reduce((value, key) => this.#member(value, key), this.#valueOf(init));
    }
    return undefined;
  }
}

function importOf({ type, specifiers }: Syntax, name: string): Syntax | undefined {
  return type === 'ImportDeclaration' ? specifiers?.find(({ local }) => local?.name === name) : undefined;
}

function moduleNamed(name: string | undefined): Value | undefined {
  return name === undefined ? undefined : { name: name.startsWith('node:') ? name.slice('node:'.length) : name };
}

function concatenate(...texts: string[]): string {
  return texts.join('');
}

/** Orders nodes as they stand in the code. */
export function byPosition(a: Syntax, b: Syntax): number {
  return (a.start ?? 0) - (b.start ?? 0) || (a.end ?? 0) - (b.end ?? 0);
}
