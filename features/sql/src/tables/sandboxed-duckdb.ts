// A sandboxed DuckDB for statements that run in one executor: it can open the files of the declared tables, and no
// others. It is kept, with its caches, for the next statement.
import { existsSync, statSync } from 'node:fs';
import type { JobContext } from '@muster/worker/jobs';
import { Engine, type Session, type Settings, warmMs } from './engine.ts';
import { escaped } from './file-options.ts';
import { KeptStatements } from './kept-statements.ts';
import { literal, quoted } from './tree.ts';

interface Needs {
  readonly settings: Settings;
  readonly paths: readonly string[];
  readonly isParallel: boolean;
}

export function versionOf(path: string): string {
  const { ino, mtimeMs } = statSync(path);
  return `${ino} ${mtimeMs}`;
}

export class SandboxedDuckDb {
  readonly engine: Engine;
  readonly statements: KeptStatements;
  readonly #signature: string;
  readonly #paths: ReadonlySet<string>;
  /** The source of each view and each attached database. */
  readonly #made = new Map<string, string>();
  /** A process may stay for good, but must not keep files open. */
  readonly #expiry = setTimeout(() => this.#close(), warmMs).unref();
  #isClosed = false;

  private constructor(engine: Engine, signature: string, paths: readonly string[]) {
    this.engine = engine;
    this.statements = new KeptStatements(engine);
    this.#signature = signature;
    this.#paths = new Set(paths);
  }

  /**
   * Returns the process's sandbox for these files. Its allowed paths are fixed, so a further file needs a new sandbox,
   * which may open the earlier files too.
   */
  static async of(
    ctx: JobContext,
    declaration: string,
    { settings, paths, isParallel }: Needs,
  ): Promise<SandboxedDuckDb> {
    const signature = JSON.stringify([settings, isParallel]);
    let earlier: Iterable<string> = [];
    const open = async (): Promise<SandboxedDuckDb> => {
      const all = [...new Set([...paths, ...[...earlier].filter(existsSync)])];
      const allowedPaths = all.flatMap((path) => [path, escaped(path), `${path}.wal`]);
      return new SandboxedDuckDb(await Engine.open(ctx, settings, { allowedPaths, isParallel }), signature, all);
    };
    const valid = (kept: SandboxedDuckDb): boolean => {
      earlier = kept.#paths;
      return !kept.#isClosed && kept.#signature === signature && paths.every((path) => kept.#paths.has(path));
    };
    const sandbox = await ctx.local(`muster/sql ${declaration}`, open, { valid, close: (kept) => kept.#close() });
    sandbox.#expiry.refresh();
    return sandbox;
  }

  /** Returns the name of the database in this file. A write replaces the file, which is then attached again. */
  async attach(session: Session, path: string): Promise<string> {
    const name = `muster_file_${[...this.#paths].indexOf(path)}`;
    const statement = `DETACH DATABASE IF EXISTS ${name}; ATTACH ${literal(path)} AS ${name} (READ_ONLY)`;
    await this.#make(session, `DATABASE ${name}`, `${statement} -- ${versionOf(path)}`);
    return name;
  }

  define(session: Session, view: string, query: string): Promise<void> {
    return this.#make(session, `VIEW ${view}`, `CREATE OR REPLACE VIEW ${quoted(view)} AS ${query}`);
  }

  async #make(session: Session, key: string, statement: string): Promise<void> {
    if (this.#made.get(key) === statement) return;
    this.#made.delete(key);
    this.statements.trim(0);
    await session.run(statement);
    this.#made.set(key, statement);
  }

  #close(): void {
    this.#isClosed = true;
    clearTimeout(this.#expiry);
    this.statements.close();
    this.engine.close();
  }
}
