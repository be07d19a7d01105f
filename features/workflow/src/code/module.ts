/** Indexes one parsed module: where its variables and exports get their values from. */
import type { Origin } from './assignments.ts';
import { assignmentsIn } from './assignments.ts';
import type { Loaders, Reference } from './references.ts';
import { declaredIn, isLoader, namesIn, referenceOf } from './references.ts';
import type { Syntax } from './syntax.ts';
import { calledBy, nameOf } from './syntax.ts';

/** The variable that stands for the exports. No real one has this name. */
export const exported = '*';

export class Module {
  readonly path: string;
  readonly loaders: Loaders;
  /** The modules that it loads without taking anything from them. */
  readonly effects: Reference[] = [];
  /** Without its imports. */
  readonly statements: readonly Syntax[];
  /** Whether it exports nothing, and so is loaded for its side effects. */
  readonly isScript: boolean;
  readonly isCommonJs: boolean;
  /** Also if it was compiled to CommonJS. */
  readonly isEsModule: boolean;
  readonly #origins: Map<string, Origin[]> = new Map();

  constructor(path: string, statements: readonly Syntax[]) {
    this.path = path;
    this.isCommonJs = !statements.some(({ type }) => /^(?:Import|Export)/.test(type));
    const makers = statements.flatMap(({ declarations = [] }) => declarations);
    const made = makers.filter(({ init }) => isLoader(init, new Set())).flatMap(({ id }) => namesIn(id));
    this.loaders = new Set(['require', ...made]);
    for (const statement of statements) this.#take(statement);
    this.isScript = this.originsOf(exported).every(({ at }) => at[0] === '__esModule');
    this.isEsModule = !this.isCommonJs || this.originsOf(exported).some(({ at }) => at[0] === '__esModule');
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
      const [name] = declaredIn(declaration);
      exports('default', name === undefined ? declaration : variable(name));
    } else {
      const loaded = referenceOf(statement.expression, this.loaders);
      if (loaded !== undefined && loaded.is !== 'variable') this.effects.push(loaded);
      const [all] = statement.expression?.arguments ?? [];
      const isStar = statement.expression !== undefined && calledBy(statement.expression) === '__exportStar';
      if (isStar && all !== undefined) exports(undefined, referenceOf(all, this.loaders) ?? all);
      for (const { name, ...origin } of assignmentsIn(statement, this.loaders)) this.#assign(name, origin);
    }
  }

  #assign(name: string, origin: Origin): void {
    if (this.isCommonJs && name === 'module' && origin.at[0] === 'exports')
      this.#add(exported, origin.value, { ...origin, at: origin.at.slice(1) });
    else this.#add(this.isCommonJs && name === 'exports' ? exported : name, origin.value, origin);
  }
}
