// An in-memory DuckDB without tables. It parses and prints statements, and runs those whose rows come from files.
import { dirname, join } from 'node:path';
import type * as Api from '@duckdb/node-api';
import { badOptions, LruCache, whenAborted } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { parametersOf } from '../duckdb-parameters.ts';
import { load, settingsForWriting } from '../load-duckdb.ts';
import type { Sql } from '../statement.ts';
import { type FunctionRow, Functions, functionsQuery } from './functions.ts';
import type { Bound, Typed } from './messages.ts';
import { type Expression, literal, type Query, replaced, type Select } from './tree.ts';

export type Settings = Readonly<Record<string, string>>;

/** How long an idle process keeps what statements have opened, in ms. */
export const warmMs = 60_000;

/** With its default for rows, DuckDB holds a whole part in memory while it divides that into buckets. */
const frugal: Settings = { partitioned_write_flush_threshold: '8192' };

/** DuckDB's functions, which do not change within a process. */
let functions: Functions | undefined;

/** Trees by their texts, and texts by their trees. */
const converted = new LruCache<string, string>(2 ** 23);

export class Engine {
  readonly api: typeof Api;
  readonly #instance: Api.DuckDBInstance;

  private constructor(api: typeof Api, instance: Api.DuckDBInstance) {
    this.api = api;
    this.#instance = instance;
  }

  /** `isSealed`: it can open only the temporary files of this process, and no setting can be changed. */
  static of(ctx: JobContext, settings: Settings, { isSealed }: { isSealed: boolean }): Promise<Engine> {
    const open = async (): Promise<Engine> => {
      const all = { ...settingsForWriting(await load()), ...frugal, ...settings };
      return Engine.open(ctx, all, isSealed ? { allowedPaths: [] } : {});
    };
    return ctx.local(`muster/sql ${JSON.stringify([settings, isSealed])}`, open, { warmMs });
  }

  /** With `allowedPaths` it is sealed, and can also open those. `isParallel`: unless `settings` say otherwise, it uses all processors. */
  static async open(
    ctx: JobContext,
    settings: Settings,
    { allowedPaths, isParallel }: { allowedPaths?: readonly string[]; isParallel?: boolean },
  ): Promise<Engine> {
    const api = await load();
    // The node removes this directory with the process, also after a kill.
    const scratch = dirname(ctx.tmpDir);
    const instance = await api.DuckDBInstance.create(':memory:', {
      // With one thread, the same files give the same order of rows, so that another node can continue a result.
      ...(!isParallel && { threads: '1' }),
      autoinstall_known_extensions: 'false',
      autoload_known_extensions: 'false',
      temp_directory: `${ctx.tmpDir}-spills-${crypto.randomUUID()}`,
      // Each file is read once.
      enable_external_file_cache: 'false',
    });
    const all = Object.entries({ TimeZone: 'UTC', ...settings }).map(([name, to]) => `GLOBAL ${name} = ${literal(to)}`);
    const seal = [
      `allowed_directories = [${literal(join(scratch, '/'))}]`,
      `allowed_paths = [${allowedPaths?.map(literal).join(', ')}]`,
      'enable_external_access = false',
      'lock_configuration = true',
    ];
    const engine = new Engine(api, instance);
    using session = await engine.connect();
    await session.run([...all, ...(allowedPaths ? seal : [])].map((setting) => `SET ${setting}`).join('; '));
    return engine;
  }

  close(): void {
    this.#instance.closeSync();
  }

  /** An abort of `signal` interrupts what runs in the session. */
  async connect(signal?: AbortSignal): Promise<Session & Disposable> {
    const handle = await this.#instance.connect();
    const forget = signal && interruptOn(signal, handle);
    const close = (): void => {
      forget?.();
      handle.closeSync();
    };
    return Object.assign(new Session(this.api, handle), { [Symbol.dispose]: close });
  }
}

/** Lets an abort interrupt what runs on a connection, until the returned function is called. */
export function interruptOn(signal: AbortSignal, handle: Api.DuckDBConnection): () => void {
  // An interrupt between two statements may be forgotten.
  let interrupts: NodeJS.Timeout | undefined;
  const forget = whenAborted(signal, () => (interrupts = setInterval(() => handle.interrupt(), 20)));
  return () => {
    forget();
    clearInterval(interrupts);
  };
}

/** A connection to any DuckDB. */
export class Session {
  readonly api: typeof Api;
  readonly handle: Api.DuckDBConnection;

  constructor(api: typeof Api, handle: Api.DuckDBConnection) {
    this.api = api;
    this.handle = handle;
  }

  run(text: string, values: readonly unknown[] = []): Promise<Api.DuckDBMaterializedResult> {
    return this.handle.run(text, ...parametersOf(this.api, { values } as Sql));
  }

  stream({ text, values }: Bound): Promise<Api.DuckDBResult> {
    return this.handle.stream(text, ...parametersOf(this.api, { values } as Sql));
  }

  async rows<Row>(text: string, values?: readonly unknown[]): Promise<Row[]> {
    return (await (await this.run(text, values)).getRowObjects()) as Row[];
  }

  async value<Value = string>(expression: string, values?: readonly unknown[]): Promise<Value> {
    return (await this.rows<{ value: Value }>(`SELECT (${expression}) AS value`, values))[0]?.value as Value;
  }

  /** Binds a query, and reads no row. */
  async describe(text: string, values?: readonly unknown[]): Promise<Typed[]> {
    const rows = await this.rows<{ column_name: string; column_type: string }>(`DESCRIBE\n${text}`, values).catch(
      (error: Error) => {
        error.message = error.message.replace(/(?<=^LINE )\d+/m, (line) => String(Number(line) - 1));
        throw error;
      },
    );
    return rows.map(({ column_name: name, column_type: type }) => ({ name, type }));
  }

  async functions(): Promise<Functions> {
    return (functions ??= new Functions(await this.rows<FunctionRow>(functionsQuery)));
  }

  /** @throws ClusterError `bad_options` unless the text is one SELECT */
  async parse(text: string): Promise<Query> {
    // Places in the text would make equal expressions differ.
    const json = await this.#convert('json_serialize_sql($1::VARCHAR)', text);
    const parsed = JSON.parse(json.replaceAll(/,"query_location(_length)?":\d+/g, '')) as {
      error_type?: string;
      error_message?: string;
      statements?: { node: Query }[];
    };
    if (parsed.error_type === 'parser') throw badOptions(`Parser Error: ${parsed.error_message}`, { detail: 'sql' });
    const [first, second] = parsed.statements ?? [];
    if (first !== undefined && second === undefined) return first.node;
    const advice = /\bpivot\b/i.test(text) ? ' A PIVOT must list its values with IN.' : '';
    throw badOptions(`A statement can only read the declared tables; send one SELECT.${advice}`);
  }

  async expressions(texts: readonly string[]): Promise<readonly Expression[]> {
    return texts.length === 0 ? [] : ((await this.parse(`SELECT ${texts.join(', ')}`)) as Select).select_list;
  }

  /** The text of a tree, with only those of the statement's values that it uses. */
  async print(tree: Query, all: readonly unknown[]): Promise<Bound> {
    const numbers = new Map<number, number>();
    const node = replaced(tree, (each) => {
      if (each.class !== 'PARAMETER') return undefined;
      const at = Number(each.identifier) - 1;
      if (!numbers.has(at)) numbers.set(at, numbers.size + 1);
      return { ...each, identifier: String(numbers.get(at)) };
    });
    const json = JSON.stringify({ error: false, statements: [{ node }] });
    const text = await this.#convert('json_deserialize_sql($1::JSON)', json);
    return { text, values: Array.from(numbers.keys(), (at) => all[at]) };
  }

  async printsAsMeant(tree: Query, values: readonly unknown[]): Promise<boolean> {
    const again = await this.print(tree, values)
      .then(({ text }) => this.parse(text))
      .catch(() => undefined);
    const spelled = (query: unknown): string =>
      JSON.stringify(query, (key, part: unknown) => (/^(identifier|named_param_map)$/.test(key) ? undefined : part));
    return spelled(again) === spelled(tree);
  }

  async #convert(call: string, input: string): Promise<string> {
    const output = converted.get(call + input) ?? (await this.value<string>(call, [input]));
    converted.set(call + input, output, input.length + output.length);
    return output;
  }
}
