/**
 * Finds the assignments that a top-level statement makes to its module's variables while the module loads. The hash of
 * a step's code (`code-hash.ts`) follows them to learn where a value comes from.
 */
import type { Loaders, Reference } from './references.ts';
import { localsOf, partsOf, referenceOf, referencesIn, usesOf } from './references.ts';
import type { Syntax } from './syntax.ts';
import { calledBy, childrenOf, isFunction, keyOf, withChildren } from './syntax.ts';

/** Something that gives a variable, or a member of it, a value while the module is loaded. */
export interface Origin {
  /** The member that gets the value. */
  readonly at: readonly string[];
  readonly value: Syntax | Reference;
  /** The member of the value that is taken. */
  readonly takes: readonly string[];
  /** Other code that decides the value: defaults, and the conditions and loops around it. */
  readonly heads: readonly Syntax[];
}

export interface Assignment extends Origin {
  readonly name: string;
  readonly value: Syntax;
}

interface Placed extends Assignment {
  readonly node: Syntax;
  /** The outermost condition, loop or block with variables that is around it. */
  readonly root: Syntax | undefined;
  /** All that is around it. */
  readonly around: readonly Syntax[];
  /** The variables of the blocks and loops around it, and which of these declares each. */
  readonly locals: ReadonlyMap<string, Syntax>;
}

/** Methods that change an array, a map or a set. */
const changing = /^(?:push|unshift|splice|sort|reverse|set|add|delete|clear)$/;
const loop = /^(?:While|DoWhile|For\w*)Statement$/;
const choice = /^(?:(?:If|Switch|Try)Statement|(?:Logical|Conditional)Expression)$/;

export function assignmentsIn(statement: Syntax, loaders: Loaders): Assignment[] {
  const all = [...placedIn(statement, loaders, { root: undefined, around: [], locals: new Map() })];
  const ofLocals = new Set(all.filter(({ name, locals }) => locals.has(name)));
  return all.filter((each) => !ofLocals.has(each)).map((each) => withSetting(each, [...ofLocals], loaders));
}

/** Yields the assignments within a node, with the code around each. It skips functions, which may never be called. */
function* placedIn(
  node: Syntax,
  loaders: Loaders,
  place: Pick<Placed, 'root' | 'around' | 'locals'>,
): Generator<Placed> {
  for (const assignment of madeBy(node, loaders)) yield { ...assignment, node, ...place };
  if (isFunction(node)) return;
  // A file of a bundle that is loaded when it is needed.
  const late = /^__esm(?:Min)?$/.test(calledBy(node)) ? node.arguments?.map(bodyOf) : undefined;
  const own = localsOf(node);
  const isRoot = own.length > 0 || loop.test(node.type) || choice.test(node.type);
  const inside = {
    root: place.root ?? (isRoot ? node : undefined),
    around: [...place.around, node],
    locals: own.length === 0 ? place.locals : new Map([...place.locals, ...own.map((name) => [name, node] as const)]),
  };
  for (const child of late ?? childrenOf(node)) yield* placedIn(child, loaders, inside);
}

/** The assignments that this node makes itself, without those of its children. */
function madeBy(node: Syntax, loaders: Loaders): Assignment[] {
  const { type, left, right, callee, operator, arguments: [first, second, third] = [] } = node;
  const method = callee?.type === 'MemberExpression' ? (keyOf(callee) ?? '') : '';
  /** `value`: what the target has afterwards, if that is all that happens. */
  const to = (target: Syntax | undefined, value: Syntax = node): Assignment[] => {
    const found = referenceOf(target, loaders);
    if (found !== undefined) return [{ name: found.name, at: found.path, value, takes: [], heads: [] }];
    return target === undefined ? [] : changedWith(target).flatMap((each) => to(each));
  };
  // Its own name is no use of the variable.
  if (type === 'VariableDeclarator' && node.init === undefined) return to(node.id, { type });
  if (/Declara(?:tor|tion)$/.test(type))
    return partsOf(node.id).flatMap(({ target, path, beside }) => {
      if (node.init === undefined || target.name === undefined) return to(target);
      // After `const config = (module.exports = {})`, both name one object.
      const same = target === node.id && isPlainAssignment(node.init, loaders) ? to(node.init.left, target) : [];
      return [{ name: target.name, at: [], value: node.init, takes: path, heads: beside }, ...same];
    });
  if (type === 'AssignmentExpression') return isPlaceholder(node) ? [] : to(left, operator === '=' ? right : node);
  if (/^For(?:In|Of)/.test(type)) return to(left, { type, ...(right && { right }) });
  if (type === 'UpdateExpression' || operator === 'delete') return to(node.argument);
  if (changing.test(method)) return to(callee?.object);
  if (callee?.object?.name === 'Object' && method === 'defineProperty' && first && second)
    return to({ type: 'MemberExpression', object: first, property: second, computed: true }, described(third));
  if (callee?.object?.name === 'Object' && method === 'assign')
    return node.arguments?.slice(1).flatMap((value) => to(first, value)) ?? [];
  // A compiled enum or namespace: `(function (E) { … })(E || (E = {}))`.
  return callee && isFunction(callee) && first?.operator === '||' ? to(first.left) : [];
}

/** Whether it is `a = b` or `a.member = b`. */
export function isPlainAssignment({ operator, left }: Syntax, loaders: Loaders): boolean {
  return operator === '=' && referenceOf(left, loaders) !== undefined;
}

/** The expressions that change when this is assigned to or changed. A copy, such as `[...list]` or `list.slice()`, changes alone. */
function changedWith(node: Syntax): Syntax[] {
  const { type, object, callee, left, argument, value } = node;
  const method = calledBy(node);
  if (callee?.object !== undefined && (method === 'get' || changing.test(method))) return [callee.object];
  if (/^(?:Object|Array)Pattern|^Logical/.test(type)) return childrenOf(node);
  if (type === 'ConditionalExpression') return childrenOf(node).filter((child) => child !== node.test);
  if (type === 'Property') return [value as Syntax];
  const inner = /^(?:Member|Assignment|Rest)/.test(type) ? (object ?? left ?? argument) : undefined;
  return inner === undefined ? [] : [inner];
}

/**
 * Adds the root as a head, without the statements that do not affect this assignment. The value stays apart, since only
 * a member of it may count. In its place the root lists the local variables that it uses, and the value has their
 * numbers.
 */
function withSetting(placed: Placed, ofLocals: readonly Placed[], loaders: Loaders): Assignment {
  const { root, locals, value, heads } = placed;
  if (root === undefined) return placed;
  const named = [value, ...heads].flatMap((code) => [...referencesIn(code, loaders)]).map(({ name }) => name);
  const used = [...new Set(named)].filter((name) => locals.has(name));
  const hole = { type: 'Assignment', elements: used.map((name) => ({ type: 'Identifier', name })) };
  const kept = new Map<Syntax, Syntax>([[placed.node, hole]]);
  const holding = new Set([placed.node, ...placed.around]);
  const hasSay = (node: Syntax | undefined): boolean => node !== undefined && (holding.has(node) || leaves(node));
  for (;;) {
    const setting = only(kept, hasSay, root);
    const names = new Set(identifiersIn(setting).map(({ name }) => name));
    const more = ofLocals.filter(
      ({ name, node, locals: its }) => names.has(name) && !kept.has(node) && hasSay(its.get(name)),
    );
    if (more.length === 0)
      return {
        ...placed,
        value: numbered(value, used),
        heads: [...heads.map((head) => numbered(head, used)), setting],
      };
    for (const { node, around } of more) {
      kept.set(node, node);
      for (const each of [node, ...around]) holding.add(each);
    }
  }
}

/**
 * Copies a node, replacing the keys of `kept` with their values, and dropping statements that do not affect the
 * assignment.
 */
function only(kept: ReadonlyMap<Syntax, Syntax>, hasSay: (node: Syntax) => boolean, node: Syntax): Syntax {
  if (kept.has(node) || isFunction(node)) return kept.get(node) ?? node;
  const rest = withChildren(node, (child) =>
    !/(?:Statement|Declara\w+|Clause)$/.test(child.type) || hasSay(child) ? only(kept, hasSay, child) : undefined,
  );
  const [first, second] = childrenOf(rest);
  return rest.type === 'BlockStatement' && first !== undefined && second === undefined ? first : rest;
}

/** Caches `jumps`, since each assignment checks all statements of its root. */
const leaving = new WeakMap<Syntax, boolean>();

function leaves(node: Syntax): boolean {
  if (!leaving.has(node)) leaving.set(node, jumps(node));
  return leaving.get(node) === true;
}

/** Whether a `break` or `continue` may lead out of it. `ending`: those that end at something inside, unless they have a label. */
function jumps(node: Syntax, ending: readonly string[] = []): boolean {
  const both = ['BreakStatement', 'ContinueStatement'];
  if (both.includes(node.type)) return 'label' in node || !ending.includes(node.type);
  const inner = node.type === 'SwitchStatement' ? [...ending, 'BreakStatement'] : ending;
  return !isFunction(node) && childrenOf(node).some((child) => jumps(child, loop.test(node.type) ? both : inner));
}

function identifiersIn(node: Syntax): Syntax[] {
  return node.type === 'Identifier' ? [node] : usesOf(node).flatMap(identifiersIn);
}

function numbered(code: Syntax, names: readonly string[]): Syntax {
  if (names.length === 0) return code;
  const variables = new Set(identifiersIn(code).filter(({ name = '' }) => names.includes(name)));
  const copy = (node: Syntax): Syntax =>
    variables.has(node) ? { ...node, name: String(names.indexOf(node.name ?? '')) } : withChildren(node, copy);
  return copy(code);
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

/** The body of a function, or of the only method of an object. */
function bodyOf(node: Syntax): Syntax {
  return (((node.properties?.[0]?.value ?? node) as Syntax).body as Syntax | undefined) ?? node;
}

/** Compilers begin a module with `exports.a = exports.b = void 0`. */
function isPlaceholder({ type, right, operator }: Syntax): boolean {
  return type === 'AssignmentExpression' && right !== undefined ? isPlaceholder(right) : operator === 'void';
}
