/**
 * Finds the outer variables and modules that a piece of code refers to, and the scopes of its own variables. The hash
 * of a step's code follows these references.
 */
import type { Syntax } from './syntax.ts';
import { calledBy, childrenOf, isFunction, keyOf, nameOf } from './syntax.ts';

/** A variable or another module, and the members that are taken from it: `settings.port`. */
export type Reference =
  | { readonly is: 'variable'; readonly name: string; readonly path: readonly string[] }
  | { readonly is: 'import' | 'require'; readonly name: string; readonly path: readonly string[] };

/** The variables that load CommonJS modules. */
export type Loaders = ReadonlySet<string>;

/** The helpers that compilers put around `require()` for an `import`. */
const interop = /^(?:__import(?:Star|Default)|__toESM|_interop\w+)$/;

/** Undefined: the expression is more than a reference. */
export function referenceOf(node: Syntax | undefined, loaders: Loaders): Reference | undefined {
  if (node?.type === 'Identifier') return { is: 'variable', name: node.name ?? '', path: [] };
  if (node?.type === 'ThisExpression') return { is: 'variable', name: 'this', path: [] };
  if (node?.type === 'MemberExpression') {
    const [key, object] = [keyOf(node), referenceOf(node.object, loaders)];
    return key === undefined ? undefined : object && { ...object, path: [...object.path, key] };
  }
  if (node !== undefined && interop.test(calledBy(node))) return referenceOf(node.arguments?.[0], loaders);
  const loaded = node?.type === 'AwaitExpression' && node.argument?.type === 'ImportExpression' ? node.argument : node;
  const isRequired = loaded?.type === 'CallExpression' && isLoader(loaded.callee, loaders);
  const name = loaded && fileOf(loaded, loaders);
  // The members of `import()` without `await` are those of a promise.
  if (name === undefined || node?.type === 'ImportExpression') return undefined;
  return { is: isRequired ? 'require' : 'import', name, path: [] };
}

/** The file that `import()` or `require()` loads. Undefined: it is computed, or this is something else. */
function fileOf(node: Syntax, loaders: Loaders): string | undefined {
  if (!isLoad(node, loaders)) return undefined;
  const source = node.source ?? node.arguments?.[0];
  const url = source?.property?.name === 'href' ? source.object : source;
  const [first, base] = url?.callee?.name === 'URL' ? (url.arguments ?? []) : [];
  const name = base?.object?.type === 'MetaProperty' ? fixedText(first) : undefined;
  if (name === undefined || /^(?:\/|\w+:)/.test(name)) return fixedText(source);
  // In a URL, a bare name is relative too.
  return name.startsWith('.') ? name : `./${name}`;
}

function fixedText(node: Syntax | undefined): string | undefined {
  if (node?.type === 'Literal') return String(node.value);
  return node?.quasis?.length === 1 ? String(node.quasis[0]?.value) : undefined;
}

function isLoad({ type, callee }: Syntax, loaders: Loaders): boolean {
  return type === 'ImportExpression' || (type === 'CallExpression' && isLoader(callee, loaders));
}

/** The files that functions load only for their side effects. Undefined: a computed name. */
export function* scriptsIn(node: Syntax, loaders: Loaders, isLate: boolean = false): Generator<Reference | undefined> {
  if (isLate && isLoad(node, loaders)) {
    const name = fileOf(node, loaders);
    yield name === undefined ? undefined : { is: node.source === undefined ? 'require' : 'import', name, path: [] };
  }
  const assigned = node.type === 'LogicalExpression' ? undefined : (node.init ?? node.right);
  // The members of `import()` without `await` are those of a promise.
  const taken = assigned ?? (node.object?.type === 'ImportExpression' ? undefined : node.object);
  for (const child of childrenOf(node))
    if (child !== taken || !isLoad(child.argument ?? child, loaders))
      yield* scriptsIn(child, loaders, isLate || isFunction(node));
}

export function isLoader(node: Syntax | undefined, loaders: Loaders): boolean {
  const maker = node?.callee?.property ?? node?.callee;
  return loaders.has(node?.name ?? '') || maker?.name === 'createRequire';
}

/** All references to what the code does not declare itself, in the order of its text. */
export function* referencesIn(
  node: Syntax,
  loaders: Loaders,
  outer: readonly ReadonlySet<string>[] = [],
): Generator<Reference> {
  const isFree = ({ is, name }: Reference): boolean => is !== 'variable' || !outer.some((scope) => scope.has(name));
  const whole = referenceOf(node, loaders);
  if (whole !== undefined) return void (isFree(whole) && (yield whole));
  const file = fileOf(node, loaders);
  if (file !== undefined) yield { is: 'import', name: file, path: [] };
  const taken = node.type === 'VariableDeclarator' ? referenceOf(node.init, loaders) : undefined;
  if (taken !== undefined && node.id?.type !== 'Identifier') {
    for (const { path, beside } of partsOf(node.id)) {
      if (isFree(taken)) yield { ...taken, path: [...taken.path, ...path] };
      for (const code of beside) yield* referencesIn(code, loaders, outer);
    }
    return;
  }
  const own = declaredBy(node);
  if (/^(?:Function|ClassBody)/.test(node.type)) own.push('this');
  const scopes = own.length === 0 ? outer : [...outer, new Set(own)];
  for (const child of usesOf(node)) yield* referencesIn(child, loaders, scopes);
}

/** The children of a node, without names that are no variables. */
export function usesOf(node: Syntax): Syntax[] {
  if (/^(?:MetaProperty|BreakStatement|ContinueStatement)$/.test(node.type)) return [];
  if (node.type === 'LabeledStatement') return [node.body as Syntax];
  return childrenOf(node).filter((child) => child !== node.property || node.computed === true);
}

/** A member that a destructuring pattern takes from a value. */
export interface Part {
  /** A variable. For a rest or a computed key, the pattern that has it. */
  readonly target: Syntax;
  readonly path: readonly string[];
  /** Its defaults, and the pattern if that is the target. */
  readonly beside: readonly Syntax[];
}

export function partsOf(target: Syntax | undefined, path: Part['path'] = [], beside: Part['beside'] = []): Part[] {
  if (target === undefined) return [];
  if (target.type === 'Identifier') return [{ target, path, beside }];
  if (target.right !== undefined) return partsOf(target.left, path, [...beside, target.right]);
  return (target.properties ?? target.elements ?? []).flatMap((child, at) => {
    if (child === null) return [];
    const [key, inner] = target.properties ? [keyOf(child), child.value as Syntax] : [String(at), child];
    if (key === undefined || child.type === 'RestElement')
      return [{ target: child, path, beside: [...beside, target] }];
    return partsOf(inner, [...path, key], beside);
  });
}

/** The members of `this` that are read by the functions that are this value, or that it wraps. */
export function membersOfThis(node: Syntax, loaders: Loaders): (readonly string[])[] {
  if (/^(?:Arrow|Class|Object)/.test(node.type)) return [];
  if (!isFunction(node)) return childrenOf(node).flatMap((child) => membersOfThis(child, loaders));
  const references = childrenOf(node).flatMap((child) => [...referencesIn(child, loaders)]);
  return references.flatMap(({ is, name, path }) => (is === 'variable' && name === 'this' ? [path] : []));
}

/** The identifiers that mean a variable of this code. Two variables of one name have different symbols. */
export function* variablesIn(
  node: Syntax,
  outer: readonly ReadonlyMap<string, symbol>[] = [],
): Generator<readonly [Syntax, symbol]> {
  const { type, name = '' } = node;
  const variable = type === 'Identifier' ? outer.findLast((scope) => scope.has(name))?.get(name) : undefined;
  if (variable !== undefined) yield [node, variable];
  const own = localsOf(node);
  const scopes = own.length === 0 ? outer : [...outer, new Map(own.map((each) => [each, Symbol(each)]))];
  for (const child of childrenOf(node)) yield* variablesIn(child, scopes);
}

/** The variables that are seen only in this node. */
export function localsOf(node: Syntax): string[] {
  const declared = declaredBy(node);
  // A `var`, and the name of a declared function or class, are seen outside too.
  const wider = new Set(declared.length === 0 ? [] : [...hoisted(node), ...declaredIn(node)]);
  return declared.filter((each) => !wider.has(each));
}

/** The variables whose scope is this node. */
export function declaredBy(node: Syntax): string[] {
  if (isFunction(node))
    return [...[node.id, ...(node.params ?? [])].flatMap(namesIn), ...childrenOf(node).flatMap(hoisted)];
  if (node.type === 'CatchClause') return namesIn(node.param);
  if (node.type.startsWith('Class')) return namesIn(node.id);
  if (node.type === 'SwitchStatement') return childrenOf(node).flatMap(childrenOf).flatMap(declaredIn);
  return /^(?:BlockStatement|StaticBlock|For\w*Statement)$/.test(node.type) ? childrenOf(node).flatMap(declaredIn) : [];
}

function hoisted(node: Syntax): string[] {
  if (isFunction(node)) return [];
  return node.kind === 'var' ? declaredIn(node) : childrenOf(node).flatMap(hoisted);
}

/** The variables that a statement declares. */
export function declaredIn(statement: Syntax): string[] {
  if (!statement.type.endsWith('Declaration')) return [];
  return (statement.declarations ?? [statement]).flatMap(({ id }) => namesIn(id));
}

export function namesIn(pattern: Syntax | null | undefined): string[] {
  if (pattern === undefined || pattern === null) return [];
  if (pattern.type === 'Identifier') return [nameOf(pattern) ?? ''];
  if (pattern.type === 'Property') return namesIn(pattern.value as Syntax);
  const { properties, elements, left, argument, parameter } = pattern;
  return (properties ?? elements ?? [left ?? argument ?? parameter]).flatMap(namesIn);
}
