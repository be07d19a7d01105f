/** Parses a source file into a normalized tree, without comments, layout, quotes and types, which do not change how it runs. */
import { tsPlugin } from '@sveltejs/acorn-typescript';
import { Parser } from 'acorn';

/** A node as ESTree describes it. Only the properties that are looked at have names here. */
export interface Syntax {
  readonly type: string;
  readonly start?: number;
  readonly end?: number;
  readonly name?: string;
  readonly kind?: string;
  readonly operator?: string;
  readonly computed?: boolean;
  readonly abstract?: boolean;
  readonly declare?: boolean;
  readonly shorthand?: boolean;
  readonly value?: unknown;
  readonly typeAnnotation?: unknown;
  readonly body?: Syntax | readonly Syntax[];
  readonly arguments?: readonly Syntax[];
  readonly declarations?: readonly Syntax[];
  readonly elements?: readonly (Syntax | null)[];
  readonly params?: readonly Syntax[];
  readonly properties?: readonly Syntax[];
  readonly quasis?: readonly Syntax[];
  readonly specifiers?: readonly Syntax[];
  readonly argument?: Syntax;
  readonly callee?: Syntax;
  readonly declaration?: Syntax;
  readonly discriminant?: Syntax;
  readonly exported?: Syntax;
  readonly expression?: Syntax;
  readonly id?: Syntax;
  readonly imported?: Syntax;
  readonly init?: Syntax;
  readonly key?: Syntax;
  readonly left?: Syntax;
  readonly local?: Syntax;
  readonly object?: Syntax;
  readonly param?: Syntax;
  readonly parameter?: Syntax;
  readonly property?: Syntax;
  readonly right?: Syntax;
  readonly source?: Syntax;
  readonly test?: Syntax;
}

const options = { ecmaVersion: 'latest', allowHashBang: true } as const;
const asModule = { ...options, sourceType: 'module' } as const;
const asScript = { ...options, sourceType: 'script', allowReturnOutsideFunction: true } as const;

/** The statements of a file. JSON is a CommonJS module. Undefined: it cannot be parsed. */
export function parse(path: string, source: string): readonly Syntax[] | undefined {
  try {
    const program = treeOf(path, path.endsWith('.json') ? `module.exports = ${source}` : source);
    return childrenOf(normalized(program, aliasesIn(program)) as Syntax);
  } catch {
    return undefined;
  }
}

/**
 * The tree as the parser gives it, with positions and types.
 * @throws SyntaxError
 */
export function treeOf(path: string, text: string): Syntax {
  for (const plain of /\.[cm]?tsx?$/.test(path) ? [] : [asModule, asScript]) {
    try {
      return Parser.parse(text, plain) as Syntax;
    } catch {
      // The next way may fit.
    }
  }
  const typed = Parser.extend(tsPlugin({ jsx: !/\.[cm]?ts$/.test(path) }));
  return typed.parse(text, { ...asModule, locations: true }) as Syntax;
}

const ignored: ReadonlySet<string> = new Set([
  ...['start', 'end', 'loc', 'range', 'raw', 'extra', 'shorthand', 'directive', 'attributes'],
  ...['typeAnnotation', 'typeParameters', 'typeArguments', 'superTypeParameters', 'returnType', 'implements'],
  ...['accessibility', 'readonly', 'override', 'abstract', 'definite', 'importKind', 'exportKind'],
]);

/** Nodes that only state the type of their expression. */
const wrappers = /^(?:TS(?:As|Satisfies|NonNull|Instantiation)Expression|TSTypeAssertion|ChainExpression)$/;
const nothing = /^(?:EmptyStatement|TS(?:InterfaceDeclaration|TypeAliasDeclaration|Declare\w+|IndexSignature))$/;

/**
 * Normalizes a parsed node. Stored hashes depend on this form, so it omits false and empty properties, which a later
 * parser may add.
 */
function normalized(value: unknown, aliases: readonly string[]): unknown {
  if (Array.isArray(value)) return value.map((item) => normalized(item, aliases)).filter((item) => item !== undefined);
  if (typeof value !== 'object' || value === null) return value;
  const node = value as Readonly<Record<string, unknown>>;
  const type = String(node['type']);
  if (wrappers.test(type)) return normalized(node['expression'], aliases);
  if (nothing.test(type) || node['declare'] === true || [node['importKind'], node['exportKind']].includes('type'))
    return undefined;
  if (isSignature(node as unknown as Syntax)) return undefined;
  if (type === 'Literal') return { type, value: node['regex'] ?? node['value'] };
  if (type === 'Identifier') return { type, name: node['name'] };
  if (type === 'TemplateElement') return { type, value: (node['value'] as { readonly raw: string }).raw };
  const entries = Object.keys(node)
    .filter((key) => !ignored.has(key) && (key !== 'optional' || type.endsWith('Expression')))
    .toSorted()
    .map((key) => [key, normalized(node[key], aliases)] as const)
    .filter(([, part]) => (Array.isArray(part) ? part.length > 0 : Boolean(part)));
  return withoutSettings(fromLeft(Object.fromEntries(entries) as unknown as Syntax), aliases);
}

/** A member of a class, or a parameter, that exists only for its type. */
function isSignature({ type, name, abstract, value, typeAnnotation }: Syntax): boolean {
  if (type === 'Identifier') return name === 'this' && typeAnnotation !== undefined;
  return type.endsWith('Definition') && (abstract === true || (value as Syntax | null)?.type === 'TSDeclareMethod');
}

/** Formatters write `a && (b && c)` without the brackets. */
function fromLeft(node: Syntax): Syntax {
  const { type, operator, right } = node;
  if (type !== 'LogicalExpression' || right?.type !== type || right.operator !== operator) return node;
  return { ...right, left: fromLeft({ ...node, right: right.left as Syntax }) };
}

/** Removes the quotes of keys, and the settings of `checkpoint()` calls. Neither changes what the code does. */
function withoutSettings(node: Syntax, aliases: readonly string[]): Syntax {
  if (node.key !== undefined && node.computed !== true)
    return { ...node, key: { type: 'Key', name: keyOf(node) ?? '' } };
  // In `constructor(private db)`, the variable also names a member.
  if (node.parameter !== undefined)
    return { ...node, key: { type: 'Key', name: (node.parameter.left ?? node.parameter).name ?? '' } };
  if (node.type !== 'CallExpression') return node;
  // Bundlers number the names that several files import.
  const isNamed = /^checkpoint(?:\$?\d+)?$/.test(calledBy(node)) || aliases.includes(node.callee?.name ?? '');
  const [work, settings, more] = node.arguments ?? [];
  if (!isNamed || work === undefined || settings === undefined || more !== undefined) return node;
  // A function of the project may have the same name, as in `checkpoint('Migrate', work)`.
  const isSettings =
    !/Literal|Function/.test(settings.type) &&
    (settings.properties ?? []).every((property) => settingNames.test(keyOf(property) ?? 'lane'));
  return isSettings && !/Literal|Object/.test(work.type) ? { ...node, arguments: [work] } : node;
}

const settingNames = /^(?:lane|limits|check|version)$/;

/** The names under which a file imports `checkpoint`. */
function aliasesIn(program: Syntax): string[] {
  return childrenOf(program)
    .flatMap(({ specifiers = [] }) => specifiers)
    .flatMap(({ imported, local }) => (imported?.name === 'checkpoint' ? (local?.name ?? []) : []));
}

/** The name of the function or method that a call calls. Empty: it has none, or this is no call. */
export function calledBy({ callee }: Syntax): string {
  // Compilers write `(0, jobs.checkpoint)(…)`.
  const called = callee?.type === 'SequenceExpression' ? childrenOf(callee).at(-1) : callee;
  return (called?.property ?? called)?.name ?? '';
}

/** The name of a property or member. Undefined: it is computed when the code runs. */
export function keyOf({ key, property = key, computed }: Syntax): string | undefined {
  return computed === true && property?.type !== 'Literal' ? undefined : nameOf(property);
}

/** The name of an identifier, or the text of a literal in its place. */
export function nameOf(node: Syntax | undefined): string | undefined {
  return node?.type === 'Literal' ? String(node.value) : node?.name;
}

export function childrenOf(node: Syntax): Syntax[] {
  return Object.values(node).flat().filter(isNode);
}

/** A copy with other children. Those for which `map` gives undefined are left out. */
export function withChildren(node: Syntax, map: (child: Syntax) => Syntax | undefined): Syntax {
  const mapped = (part: unknown): unknown => {
    if (!Array.isArray(part)) return isNode(part) ? map(part) : part;
    const items = part.map(mapped).filter((item) => item !== undefined);
    return items.length === 0 ? undefined : items;
  };
  return { ...node, ...Object.fromEntries(Object.entries(node).map(([key, part]) => [key, mapped(part)])) };
}

function isNode(part: unknown): part is Syntax {
  return typeof part === 'object' && part !== null && 'type' in part;
}

/** Serializes a node for hashing. Variables are numbered, since bundlers rename them when other code is added. */
export function textOf(node: Syntax, variableOf: (identifier: Syntax) => unknown): string {
  const numbers = new Map<unknown, number>();
  return JSON.stringify(node, function (this: Syntax, key, value: unknown) {
    if (typeof value === 'bigint') return [String(value)];
    const { type } = (value ?? {}) as Partial<Syntax>;
    const isKey = key === 'label' || (key === 'property' && this.computed !== true);
    const variable = type === 'Identifier' && !isKey ? variableOf(value as Syntax) : undefined;
    if (variable === undefined) return value;
    if (!numbers.has(variable)) numbers.set(variable, numbers.size);
    return { variable: numbers.get(variable) };
  });
}

export function isFunction({ type }: Syntax): boolean {
  return type.includes('Function');
}
