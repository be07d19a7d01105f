/**
 * Hashes all code that an export of the jobs module uses, and nothing else, so that a workflow notices when a step has
 * changed.
 *
 * `Code` parses the files and caches the hashes. `Walk` starts at one export, follows its references through variables,
 * members and imports, and hashes the normalized text of the code that it reaches.
 */
import { createHash } from 'node:crypto';
import type { Origin } from './assignments.ts';
import { isPlainAssignment } from './assignments.ts';
import { exported, Module } from './module.ts';
import type { Reference } from './references.ts';
import { membersOfThis, referenceOf, referencesIn, scriptsIn, variablesIn } from './references.ts';
import type { Syntax } from './syntax.ts';
import { calledBy, childrenOf, keyOf, parse, textOf } from './syntax.ts';

/** The files of a jobs module, as its executor has loaded them. */
export interface LoadedFiles {
  readonly entry: string;
  read(path: string): string;
  resolve(from: string, name: string, isRequired: boolean): string | undefined;
  /** Makes a later import give what `read` has given. */
  hold?(): Promise<void>;
}

type Path = readonly string[];

type Member = Reference & { readonly module: Module };

/**
 * The maximum length of a member path, which ends the walk in objects that contain themselves. Cutting a path only adds
 * code to the hash.
 */
const longestPath = 8;

/** The names of a project's own files, as opposed to packages. */
const ownName = /^(?:[.#~]|@\/)/;

/** The code of a jobs module. Each file is parsed once, when it is needed. */
export class Code {
  readonly files: LoadedFiles;
  readonly #modules: Map<string, Module> = new Map();
  readonly #hashes: Map<string, string | undefined> = new Map();
  readonly #withScripts: Set<string> = new Set();

  constructor(files: LoadedFiles) {
    this.files = files;
  }

  /** Undefined: the source does not show where this export comes from. @throws Error if a file cannot be read as it was loaded */
  hashOf(name: string): string | undefined {
    if (!this.#hashes.has(name)) {
      const walk = new Walk(this);
      this.#hashes.set(name, walk.hashOf(name));
      if (walk.runsScripts) this.#withScripts.add(name);
    }
    return this.#hashes.get(name);
  }

  /** Whether this export may load a file for its side effects. @throws as `hashOf` */
  runsScripts(name: string): boolean {
    this.hashOf(name);
    return this.#withScripts.has(name);
  }

  moduleAt(path: string): Module {
    const known = this.#modules.get(path);
    if (known !== undefined) return known;
    const text = /\.(?:[cm]?[jt]sx?|json)$/.test(path) ? this.files.read(path) : '';
    // A file that cannot be parsed counts as a whole.
    const whole = `module.exports = ${JSON.stringify(text)}`;
    const module = new Module(path, parse(path, text) ?? parse('', whole) ?? []);
    this.#modules.set(path, module);
    return module;
  }
}

/** Follows references from one export. Files and names on the way do not count, so code can move to another file. */
class Walk {
  readonly #code: Code;
  readonly #parts: string[] = [];
  /** The code that was found, in order. Its references are followed in that order. */
  readonly #found: Map<Syntax, { readonly at: number; readonly module: Module }> = new Map();
  /** Variables that are being followed: they may refer to each other. */
  readonly #open: Set<string> = new Set();
  /** The variables and modules whose members are being followed, from the outside in. */
  readonly #holders: Member[] = [];
  /** The members that methods read from their `this`. */
  readonly #ofThis: Set<string> = new Set();
  /** The members in `#ofThis` that are still to be followed. */
  readonly #waiting: Member[] = [];
  /** Files that count as a whole. */
  readonly #scripts: Set<Module> = new Set();
  /** The lengths of the paths that are being followed into the exports of ES modules. */
  readonly #namespaces: number[] = [];
  #packageStars: number = 0;
  runsScripts: boolean = false;

  constructor(code: Code) {
    this.#code = code;
  }

  hashOf(name: string): string | undefined {
    const entry = this.#code.moduleAt(this.#code.files.entry);
    this.#variable(entry, exported, [name]);
    // Bundlers hide their exports behind functions of their own, but keep the names.
    if (entry.isCommonJs) this.#variable(entry, name, []);
    if (this.#found.size === 0) return undefined;
    for (const [node, { module }] of this.#found) {
      for (const reference of referencesIn(node, module.loaders)) {
        this.#parts.push('');
        this.#follow(module, reference, []);
      }
      for (const reference of scriptsIn(node, module.loaders)) {
        const script = reference && this.#loaded(module, reference);
        this.runsScripts ||= reference === undefined || script !== undefined;
        this.#script(script);
      }
      for (let next; (next = this.#waiting.shift());) this.#follow(next.module, next, []);
    }
    return createHash('sha256').update(this.#parts.join('\n')).digest('base64url').slice(0, 16);
  }

  #follow(module: Module, { is, name, path: first }: Reference, rest: Path): void {
    const path = [...first, ...rest];
    this.#holders.push({ module, is, name, path });
    if (is === 'variable') this.#member(module, name, path);
    else this.#module(module, { is, name, path });
    this.#holders.pop();
  }

  #member(module: Module, name: string, path: Path): void {
    if (module.isCommonJs && name === 'exports') return this.#variable(module, exported, path);
    if (module.isCommonJs && name === 'module' && path[0] === 'exports')
      return this.#variable(module, exported, path.slice(1));
    this.#variable(module, name, path);
    if (name !== 'process' && name !== 'globalThis') return;
    for (const effect of module.effects) {
      const other = this.#loaded(module, effect);
      if (other !== undefined) this.#variable(other, name, path);
    }
  }

  #module(from: Module, reference: Reference): void {
    const { is, name, path } = reference;
    const module = this.#loaded(from, reference);
    if (module === undefined) {
      // An upgrade of a package changes nothing, and neither does another way to Muster.
      const source = /^(?:@?muster\b|file:|\/)/.test(name) ? '' : name.replace(/^node:/, '');
      if (this.#found.size > 0) this.#parts.push([source, ...path].join(' '));
      return;
    }
    if (path.length === 0 && module.isScript) this.#script(module);
    const [parts, stars] = [this.#parts.length, this.#packageStars];
    const hasDefault = module.originsOf(exported).some(({ at }) => at[0] === 'default');
    const isWhole = module.isCommonJs && path[0] === 'default' && !(is === 'require' && hasDefault);
    this.#variable(module, exported, isWhole ? path.slice(1) : path);
    if (isWhole && path.length > 1 && (is === 'require' || hasDefault)) this.#variable(module, exported, path);
    if (this.#parts.length === parts && this.#packageStars > stars && this.#found.size > 0)
      this.#parts.push(path.join(' '));
  }

  #script(module: Module | undefined): void {
    if (module === undefined || this.#scripts.has(module)) return;
    this.#scripts.add(module);
    for (const statement of module.statements) this.#add(module, statement);
    for (const effect of module.effects) this.#script(this.#loaded(module, effect));
  }

  /** Undefined for packages, unless the checkpoint itself may come from one. */
  #loaded(from: Module, { is, name }: Reference): Module | undefined {
    const isSought = this.#found.size === 0 && !/^@?muster\b/.test(name);
    const path =
      isSought || ownName.test(name) ? this.#code.files.resolve(from.path, name, is === 'require') : undefined;
    try {
      return path === undefined ? undefined : this.#code.moduleAt(path);
    } catch (error) {
      // The code may only try to load it.
      if (path !== undefined && (error as NodeJS.ErrnoException).path === path) return undefined;
      throw error;
    }
  }

  #variable(module: Module, name: string, wanted: Path): void {
    const end = wanted.findIndex((_, depth) =>
      module.originsOf(name).some((origin) => sharesMembers(origin, wanted, depth)),
    );
    const path = end === -1 ? wanted : wanted.slice(0, end);
    const origins = module
      .originsOf(name)
      .filter(({ at }) => at.every((part, depth) => (path[depth] ?? part) === part));
    // Not the whole path, which grows without end in `node = node.next`.
    const deepest = origins.reduce((max, { at }) => Math.max(max, at.length), 1);
    const key = JSON.stringify([module.path, name, path.slice(0, deepest)]);
    if (this.#open.has(key)) return;
    this.#open.add(key);
    // An export of the module's own hides those of `export *`.
    const isNamed =
      name === exported && !module.isCommonJs && path.length > 0 && origins.some(({ at }) => at.length > 0);
    const isNamespace = name === exported && module.isEsModule;
    if (isNamespace) this.#namespaces.push(wanted.length);
    for (const origin of origins) {
      const { at, value } = origin;
      if (isNamed && at.length === 0) continue;
      if (name === exported && at.length === 0 && path.length > 0 && 'is' in value) this.#star(module, value, wanted);
      else this.#origin(module, origin, at.length > path.length ? path : wanted);
    }
    if (isNamespace) this.#namespaces.pop();
    this.#open.delete(key);
  }

  /** The names that `export *` takes from a package are unknown, so it counts only for a name that no file has. */
  #star(from: Module, reference: Reference, path: Path): void {
    const module = this.#loaded(from, reference);
    if (module === undefined) this.#packageStars++;
    else this.#variable(module, exported, path);
  }

  #origin(module: Module, { at, value, takes, heads }: Origin, path: Path): void {
    if (at.length > path.length) this.#parts.push(at.slice(path.length).join('.'));
    const rest = [...takes, ...path.slice(at.length)];
    if ('is' in value) this.#follow(module, value, rest);
    else this.#value(module, value, rest);
    for (const head of heads) this.#add(module, head);
  }

  /** Of an object, only the member that is used counts. Any other value counts as a whole, with the members that are taken from it. */
  #value(module: Module, node: Syntax, path: Path): void {
    const reference = referenceOf(node, module.loaders);
    if (reference?.is === 'variable' && !isDeclared(module, reference.name))
      this.#parts.push([reference.name, ...reference.path, ...path].join('.'));
    if (reference !== undefined) return this.#follow(module, reference, path);
    if (unfrozen(node) !== node) return this.#value(module, unfrozen(node), path);
    if (isPlainAssignment(node, module.loaders)) return this.#value(module, node.left as Syntax, path);
    const [key, ...rest] = path;
    if (key !== undefined && (node.test !== undefined || node.operator === '&&'))
      return this.#choice(module, node, path);
    if (node.type !== 'ObjectExpression' || key === undefined || key in Object.prototype) {
      this.#add(module, node);
      this.#noteThis(membersOfThis(node, module.loaders), path.length);
      return void this.#parts.push(path.join('.'));
    }
    const { properties = [] } = node;
    const last = properties.findLastIndex((each) => each.kind === 'init' && keyOf(each) === key);
    for (const property of properties.slice(Math.max(last, 0))) {
      const [name, before] = [keyOf(property), this.#parts.length];
      if (property.argument !== undefined) this.#value(module, property.argument, path);
      else if (name === key) this.#value(module, property.value as Syntax, rest);
      else if (name === undefined) {
        this.#add(module, property);
        this.#noteThis(membersOfThis(property, module.loaders), rest.length);
      }
      // An object without the member hides one that a spread has given.
      if (name === key && this.#parts.length === before) this.#parts.push('without');
      // A getter runs on its own object, even if the code reads a copy of its result.
      if (name === key && property.kind === 'get')
        this.#noteThis(membersOfThis(property, module.loaders), rest.length, this.#holders.at(-1));
    }
  }

  /** A member of `a ? b : c` or `a && b`. The condition counts only if a branch gives that member. */
  #choice(module: Module, node: Syntax, path: Path): void {
    const condition = (node.test ?? node.left) as Syntax;
    for (const [side, branch] of Object.entries(node)) {
      if (!/^(?:consequent|alternate|right)$/.test(side) || isNothing(branch as Syntax)) continue;
      const before = this.#parts.length;
      this.#value(module, branch as Syntax, path);
      if (this.#parts.length === before) continue;
      this.#parts.push(side);
      this.#add(module, condition);
    }
  }

  /** `this` is the object from which a method was taken. `left`: how much of the path comes behind the method. */
  #noteThis(members: readonly Path[], left: number, known?: Member): void {
    // A function that a variable has taken from a module is not called on that module.
    const holder =
      known ?? this.#holders.find(({ is, path }, at) => path.length > left && (is === 'variable' || at === 0));
    if (holder === undefined) return;
    for (const member of members) {
      // Compilers pass `this` on in each async function, which does not mean that it uses all of its module.
      if (member.length === 0 && this.#namespaces.includes(left + 1)) continue;
      const next = { ...holder, path: [...holder.path.slice(0, -left - 1), ...member].slice(0, longestPath) };
      const key = JSON.stringify([next.module.path, next.is, next.name, next.path]);
      if (!this.#ofThis.has(key)) this.#waiting.push(next);
      this.#ofThis.add(key);
    }
  }

  #add(module: Module, node: Syntax): void {
    const known = this.#found.get(node);
    if (known !== undefined) return void this.#parts.push(String(known.at));
    this.#found.set(node, { at: this.#found.size, module });
    const own = new Map(variablesIn(node));
    const ofModule = ({ name = '' }: Syntax): string | undefined => (isDeclared(module, name) ? name : undefined);
    this.#parts.push(textOf(node, (identifier) => own.get(identifier) ?? ofModule(identifier)));
  }
}

/** Whether the module declares this variable. Setting a member of a global does not declare it. */
function isDeclared(module: Module, name: string): boolean {
  return module.originsOf(name).some(({ at }) => at.length === 0);
}

/** Whether the member at this depth may depend on any beside it that the module sets, as the `href` of a URL does on its `pathname`. */
function sharesMembers({ at, takes, value }: Origin, path: Path, depth: number): boolean {
  if (takes.length > 0 || 'is' in value || at.length > depth || at.some((key, i) => key !== path[i])) return false;
  return isInstance(value, path.slice(at.length, depth));
}

/** Whether this member of a value may be a list, a class or made with `new`. */
function isInstance(value: Syntax, path: Path): boolean {
  const node = unfrozen(value);
  if (/^(?:Conditional|Logical)/.test(node.type)) return childrenOf(node).some((each) => isInstance(each, path));
  if (path.length === 0) return /^(?:New|Array|Class)[ED]/.test(node.type);
  const member = node.properties?.findLast((property) => keyOf(property) === path[0])?.value as Syntax | undefined;
  return member !== undefined && isInstance(member, path.slice(1));
}

function isNothing({ type, name, value }: Syntax): boolean {
  return name === 'undefined' || (type === 'Literal' && value === null);
}

function unfrozen(node: Syntax): Syntax {
  const isFrozen = calledBy(node) === 'freeze' && node.callee?.object?.name === 'Object';
  return (isFrozen ? node.arguments?.[0] : undefined) ?? node;
}
