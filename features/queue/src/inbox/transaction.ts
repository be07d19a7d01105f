// Runs a statement in the user's PostgreSQL transaction, whichever client library it belongs to.
import { isObject, type Rule } from '@muster/base';

type With<Name extends string> = Readonly<Record<Name, (...args: never[]) => unknown>>;

/** A transaction of PostgreSQL: a client of `pg` or anything with its `query`, or that of Prisma, postgres.js, Kysely, Knex or Drizzle. */
export type Transaction =
  | { query(text: string, values: unknown[]): PromiseLike<unknown> }
  | With<'$executeRawUnsafe'>
  | With<'unsafe'>
  | With<'executeQuery'>
  | With<'raw'>
  | With<'execute' | 'rollback'>;

type Handle = Readonly<Record<string, unknown>>;
type Values = readonly (string | Buffer)[];

interface Library {
  /** The method that runs a statement. It also identifies the library: the first match in `libraries` wins. */
  readonly method: string;
  /** A pool would commit the job at once, on whichever connection is free. */
  readonly isPool: (handle: Handle) => boolean;
  readonly args: (text: string, values: Values) => unknown[];
}

const libraries: Readonly<Record<string, Library>> = {
  pg: {
    method: 'query',
    // TypeORM has two pools: its data source, and a manager outside of a transaction.
    isPool: (handle) =>
      handle['@instanceof'] === Symbol.for('EntityManager')
        ? handle['queryRunner'] === undefined
        : 'idleCount' in handle || 'createQueryRunner' in handle,
    args: (text, values) => [text, values],
  },
  prisma: {
    method: '$executeRawUnsafe',
    isPool: (handle) => handle['$connect'] !== undefined,
    args: (text, values) => [text, ...values],
  },
  postgresJs: { method: 'unsafe', isPool: (handle) => 'end' in handle, args: (text, values) => [text, values] },
  kysely: {
    method: 'executeQuery',
    isPool: (handle) => handle['isTransaction'] !== true,
    args: (sql, parameters) => [
      {
        sql,
        parameters,
        query: { kind: 'RawNode', sqlFragments: [sql], parameters: [] },
        queryId: { queryId: 'muster' },
      },
    ],
  },
  knex: {
    method: 'raw',
    isPool: (handle) => handle['isTransaction'] !== true,
    args: (text, values) => [text.replaceAll(/\$\d/g, '?'), values],
  },
  drizzle: {
    method: 'execute',
    isPool: (handle) => !('rollback' in handle),
    // It takes parameters only in objects of its own classes.
    args: (text, values) => [text.replaceAll(/\$(\d)/g, (_, number: string) => literalOf(values[Number(number) - 1]))],
  },
};

function literalOf(value: Values[number] = ''): string {
  const bytes = `decode('${Buffer.from(value).toString('base64')}', 'base64')`;
  return typeof value === 'string' ? `convert_from(${bytes}, 'UTF8')` : bytes;
}

function libraryOf(value: unknown): Library | undefined {
  if (!isObject(value) && typeof value !== 'function') return undefined;
  return Object.values(libraries).find(({ method }) => typeof (value as Handle)[method] === 'function');
}

export const aTransaction: Rule = {
  holds: (value) => libraryOf(value)?.isPool(value as Handle) === false,
  is: 'a transaction of Drizzle, Kysely, Knex, postgres.js, Prisma or TypeORM, or the client of pg on which one has begun, and not the pool',
  isSecret: true,
};

/** Runs a statement in a transaction that has passed `aTransaction`. It must use each parameter once, in order. */
export async function runIn(transaction: Transaction, text: string, values: Values): Promise<void> {
  const { method, args } = libraryOf(transaction) as Library;
  await Reflect.apply((transaction as Handle)[method] as () => unknown, transaction, args(text, values));
}

/** The server's SQLSTATE and message. Drizzle has them in the cause, and Prisma in its text. */
export function refusalIn(error: unknown): { readonly state: string; readonly message: string } {
  const given = error as NodeJS.ErrnoException;
  const { code = '', message } = (
    given.code === undefined && isObject(given.cause) ? given.cause : given
  ) as typeof given;
  return { state: /Code: `(\w{5})`/.exec(message)?.[1] ?? code, message };
}
