/** Where the variables and exports of a module get their values from. */
import type { Loaders, Reference } from './references.ts';
import { declaredIn, isLoader, namesIn, referenceOf, referencesIn } from './references.ts';
import type { Syntax } from './syntax.ts';
import { calledBy, childrenOf, isFunction, keyOf, nameOf } from './syntax.ts';

/** Something that gives a variable, or a member of it, a value while the module is loaded. */
export interface Origin {
  /** The member that gets the value. */
  readonly at: readonly string[];
  readonly value: Syntax | Reference;
  /** The member of the value that is taken. */
  readonly takes: readonly string[];
  /** Heads of the conditions and loops around it, and what it uses of the declarations in their blocks. */
  readonly heads: readonly Syntax[];
}

/** The variable that stands for the exports. No real one has this name. */
export const exported = '*';

/** Methods that change an array, a map or a set. */
const changing = /^(?:push|unshift|splice|sort|reverse|set|add|delete|clear)$/;

export class Module {
  readonly path: string;
  readonly loaders: Loaders;
  /** The modules that it loads without taking anything from them. */
  readonly effects: Reference[] = [];
  /** Without its imports. */
  readonly statements: readonly Syntax[];
  /** It exports nothing, so it is loaded for what it does. */
  readonly isScript: boolean;
  readonly isCommonJs: boolean;
  readonly #origins: Map<string, Origin[]> = new Map();

  constructor(path: string, statements: readonly Syntax[]) {
    this.path = path;
    this.isCommonJs = !statements.some(({ type }) => /^(?:Import|Export)/.test(type));
    const makers = statements.flatMap(({ declarations = [] }) => declarations);
    const made = makers.filter(({ init }) => isLoader(init, new Set())).flatMap(({ id }) => namesIn(id));
    this.loaders = new Set(['require', ...made]);
    for (const statement of statements) this.#take(statement);
    this.isScript = this.originsOf(exported).every(({ at }) => at[0] === '__esModule');
    this.statements = statements.filter(({ type }) => type !== 'ImportDeclaration');
  }

  /** Empty: the variable is global, and the module does not set it. */
  originsOf(name: string): readonly Origin[] {
    return this.#origins.get(name) ?? [];
  }

  #add(name: string, value: Origin['value'], more: Partial<Origin> = {}): void {
    const origins = this.#origins.get(name) ?? [];
    origins.push({ at: [], takes: [], heads: [], value, ...more });
    this.#origins.set(name, origins);
  }

  #take(statement: Syntax): void {
    const { type, declaration, source, specifiers = [] } = statement;
    const from = (...path: string[]): Reference => ({ is: 'import', name: String(source?.value), path });
    const variable = (name = ''): Reference => ({ is: 'variable', name, path: [] });
    const exports = (name: string | undefined, value: Origin['value']): void =>
      this.#add(exported, value, { at: name === undefined ? [] : [name] });
    if (type === 'ImportDeclaration') {
      if (specifiers.length === 0) this.effects.push(from());
      for (const { type: kind, local, imported } of specifiers) {
        const name = nameOf(imported) ?? 'default';
        this.#add(local?.name ?? '', kind === 'ImportNamespaceSpecifier' ? from() : from(name));
      }
    } else if (type === 'ExportAllDeclaration') {
      exports(nameOf(statement.exported), from());
    } else if (type === 'ExportNamedDeclaration') {
      if (declaration !== undefined) this.#take(declaration);
      for (const name of declaration ? declaredIn(declaration) : []) exports(name, variable(name));
      for (const { local, exported: as } of specifiers)
        exports(nameOf(as), source === undefined ? variable(nameOf(local)) : from(nameOf(local) ?? ''));
    } else if (type === 'ExportDefaultDeclaration' && declaration !== undefined) {
      this.#take(declaration);
      exports('default', declaration);
    } else {
      if (type.endsWith('Declaration')) this.#declare(statement, []);
      const loaded = referenceOf(statement.expression, this.loaders);
      if (loaded !== undefined && loaded.is !== 'variable') this.effects.push(loaded);
      const [all] = statement.expression?.arguments ?? [];
      const isStar = statement.expression !== undefined && calledBy(statement.expression) === '__exportStar';
      if (isStar && all !== undefined) exports(undefined, all);
      this.#changes(statement, [], true);
    }
  }

  #declare(statement: Syntax, heads: readonly Syntax[]): void {
    for (const declarator of statement.declarations ?? [statement]) {
      const { id, init } = declarator;
      for (const name of namesIn(id)) {
        const { key, fallback = [] } = memberIn(id, name) ?? {};
        const isPlain = init !== undefined && (key !== undefined || id?.type === 'Identifier');
        const more = { heads: [...heads, ...fallback], takes: key === undefined ? [] : [key] };
        this.#add(name, isPlain ? init : declarator, more);
      }
    }
  }

  /** Finds what changes variables while the module is loaded. Functions may never be called, so theirs do not count. */
  #changes(node: Syntax, heads: readonly Syntax[], isTop: boolean = false): void {
    if (isFunction(node)) return;
    const { type, left, right, callee, operator, arguments: [first, second, third] = [] } = node;
    const method = callee?.type === 'MemberExpression' ? (keyOf(callee) ?? '') : '';
    if (node.kind === 'var' && !isTop) this.#declare(node, heads);
    else if (type === 'AssignmentExpression' && !isPlaceholder(node))
      this.#change(left, node, heads, operator === '=' ? right : undefined);
    else if (type === 'UpdateExpression' || operator === 'delete') this.#change(node.argument, node, heads);
    else if (changing.test(method)) this.#change(callee?.object, node, heads);
    else if (callee?.object?.name === 'Object' && method === 'defineProperty' && first && second)
      this.#change(
        { type: 'MemberExpression', object: first, property: second, computed: true },
        node,
        heads,
        described(third),
      );
    else if (callee?.object?.name === 'Object' && method === 'assign')
      for (const value of node.arguments?.slice(1) ?? []) this.#change(first, node, heads, value);
    // A compiled enum or namespace: `(function (E) { … })(E || (E = {}))`.
    else if (callee && isFunction(callee) && first?.operator === '||') this.#change(first.left, node, heads);
    // A file of a bundle that is loaded when it is needed.
    else if (first && /^__esm(?:Min)?$/.test(calledBy(node))) this.#changes(bodyOf(first), heads);
    const head = /^For(?:In|Of)/.test(type) ? right : (node.test ?? node.discriminant);
    const around = head === undefined ? heads : [...heads, head];
    const children = childrenOf(node);
    const locals =
      type === 'BlockStatement' ? children.filter((child) => child.kind !== 'var' && declaredIn(child).length > 0) : [];
    for (const child of children) this.#changes(child, [...around, ...this.#usedBy(child, locals)]);
  }

  /** Those of the declarations that the code uses, however indirectly. */
  #usedBy(code: Syntax, declarations: readonly Syntax[]): Syntax[] {
    if (declarations.length === 0) return [];
    const used = new Set([code]);
    for (const each of used)
      for (const { name } of referencesIn(each, this.loaders))
        for (const declaration of declarations) if (declaredIn(declaration).includes(name)) used.add(declaration);
    return [...used].slice(1);
  }

  /** `value`: what the target has afterwards, if that is all that happens. */
  #change(target: Syntax | undefined, whole: Syntax, heads: readonly Syntax[], value?: Syntax): void {
    const found = referenceOf(target, this.loaders);
    if (found === undefined) {
      if (target?.object !== undefined) this.#change(target.object, whole, heads);
      else for (const name of namesIn(target)) this.#add(name, whole, { heads });
      return;
    }
    const { name, path } = found;
    if (this.isCommonJs && name === 'module' && path[0] === 'exports')
      this.#add(exported, value ?? whole, { at: path.slice(1), heads });
    else this.#add(this.isCommonJs && name === 'exports' ? exported : name, value ?? whole, { at: path, heads });
  }
}

/** What a variable takes in a pattern like `{ key: name = fallback }`. The other variables of the pattern do not count. */
function memberIn(pattern: Syntax | undefined, name: string): { key?: string; fallback: Syntax[] } | undefined {
  for (const property of pattern?.properties ?? []) {
    const [key, value] = [keyOf(property), property.value as Syntax | undefined];
    if (key !== undefined && (value?.left ?? value)?.name === name)
      return { key, fallback: value?.right === undefined ? [] : [value.right] };
  }
  return undefined;
}

/** The value of a property with this descriptor. Undefined: it takes more than an expression. */
function described(descriptor: Syntax | undefined): Syntax | undefined {
  const part = (key: string) =>
    descriptor?.properties?.find((each) => keyOf(each) === key)?.value as Syntax | undefined;
  const body = part('get')?.body as Syntax | undefined;
  if (body?.type !== 'BlockStatement') return body ?? part('value');
  const [only] = childrenOf(body);
  return only?.type === 'ReturnStatement' ? only.argument : undefined;
}

/** Of a function, or of the only method of an object. */
function bodyOf(node: Syntax): Syntax {
  return (((node.properties?.[0]?.value ?? node) as Syntax).body as Syntax | undefined) ?? node;
}

/** Compilers begin a module with `exports.a = exports.b = void 0`. */
function isPlaceholder({ type, right, operator }: Syntax): boolean {
  return type === 'AssignmentExpression' && right !== undefined ? isPlaceholder(right) : operator === 'void';
}
