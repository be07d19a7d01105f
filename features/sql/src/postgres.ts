// The driver for shards in PostgreSQL databases. It names and creates the database of each replica, limits the
// connections of all executors, and moves a replica with `pg_dump` and `pg_restore`.
import { failureOf, partsOf, postgresRules, stateOf } from '@muster/backends';
import { aText, anything, badOptions, checkOptions, messageOf, pause, retry, shown, systemClock } from '@muster/base';
import { busyTimeout } from './connections.ts';
import { Database } from './database.ts';
import type { Connection, Replica, Row } from './driver.ts';
import { withIdAsName } from './names.ts';
import { connectionOf, openSession, refusedSetting, type Session } from './postgres-connection.ts';
import { runProgram } from './postgres-programs.ts';
import { identifier, numbered, sql, type Sql } from './statement.ts';

interface PostgresOptions {
  /**
   * With `postgres://host/shop`, node n1 has shard 0 in the database `shop_n1_0`. A function returns the whole URL for each replica.
   * Only nodes read it, so it may be undefined in a service.
   */
  readonly url: string | undefined | ((replica: Replica) => string);
  /**
   * The zone in which days begin and times without an offset are read: a name such as `Europe/Berlin`, or `server` for the one that other
   * clients get. A timestamptz arrives in UTC in any case. Default: `server`.
   */
  readonly timeZone?: string;
}

/** Where a replica is. `database` takes the place of the one in `url`. */
interface Place {
  readonly url: string;
  readonly database: string;
}

/** The properties of a whole database, which a dump lacks. */
interface About {
  readonly options: string;
  readonly settings: readonly Row[];
  /** Older nodes send neither. */
  readonly settingsOfRoles?: readonly Row[];
  /** Each grant is SQL, with `?` for the database. */
  readonly rights?: { readonly owner: string; readonly grants: readonly string[] };
}

const codes = { tooManyClients: '53300', duplicates: ['42P04', '23505'] };
const codeOf = (error: unknown): string => String((error as { code?: unknown }).code);
const literal = (text: string): Sql => sql.raw(`E'${text.replaceAll(/['\\]/g, '$&$&')}'`);

/** A pooler passes on the server's message, but not always its state. */
const isMissing = (error: unknown): boolean =>
  stateOf(error) === '3D000' || /database ".*" does not exist/.test(messageOf(error));

/** Whether a server or its pooler has said that it cannot serve just now. One that does not answer is not waited for. */
const isAway = (error: unknown): boolean => stateOf(error) !== '' && failureOf(error, '').code === 'unreachable';

/**
 * Shards in databases of PostgreSQL 14 or later, through `pg`. To create and move them, the user needs CREATEDB and access to the database
 * `postgres`. Moves run `pg_dump` and `pg_restore` on the nodes.
 */
export function postgres(options: PostgresOptions): Database {
  checkOptions(options, { url: anything, timeZone: aText }, { of: 'postgres' });
  return new Database({
    dialect: 'postgres',
    isolation: { read: 'shared', write: 'shared' },
    nulls: { asc: 'last', desc: 'first' },
    binary: '"C"',
    maxValues: 65_535,
    tables: sql`SELECT schemaname AS schema, tablename AS name FROM pg_tables WHERE schemaname !~ '^(pg_|information_schema$)'`,
    // All executors share the few connections that a server allows.
    idleTime: 10_000,
    nameOf: (replica) => placeOf(options, replica).database,
    isBusy: (error) => isAway(error) || [codes.tooManyClients, ...codes.duplicates].includes(codeOf(error)),
    async open(replica, access) {
      const place = placeOf(options, replica);
      // After PgBouncer has found a database missing, it holds logins for 15 s, also that of the writer who has created it.
      const timeout = access === 'write' ? busyTimeout : undefined;
      const open = async (): Promise<Connection> =>
        connectionOf(await openSession(place, timeout), access, options.timeZone);
      return connectWithinShare(partsOf(place.url).server, open).catch(async (error: unknown) => {
        if (access === 'read' || !isMissing(error)) throw error;
        await atServer(place, sql`CREATE DATABASE ${identifier(place.database)}`);
        return open();
      });
    },
    dump: (replica, file, { signal }) => dump(placeOf(options, replica), replica, file, signal),
    async restore(replica, file, about, { signal, allowLostSettings }) {
      const place = placeOf(options, replica);
      const refused = await create(place, replica, about as About);
      if (refused.length > 0 && !allowLostSettings)
        throw badOptions(
          `The shard ${replica.shard} stays where it is, since ${replica.node} may not give its copy some settings or rights. Give its user more rights. Or move with allowLostSettings: true, and then let an administrator run:\n${refused.join('\n')}`,
        );
      await runProgram('pg_restore', ['--single-transaction', file], {
        session: await sessionAt(place, signal),
        signal,
      });
    },
    async drop(replica, mayBeShared) {
      const place = placeOf(options, replica);
      if (mayBeShared && ![undefined, markOf(replica)].includes(await commentOf(place)))
        throw badOptions(
          `The database ${place.database} was not dropped, since another node may use it too. If none does, run ${numbered(marking(place, replica))}, and move again.`,
        );
      await atServer(place, sql`DROP DATABASE IF EXISTS ${identifier(place.database)} WITH (FORCE)`);
    },
  });
}

/** How many connections this process is opening. */
let opening = 0;
/** The refusal of each server that was full just now. Every further try would cost it a process. */
const refusals = new Map<string, unknown>();

/** All executors together keep at most three quarters of a server's connections, so that other programs can still connect. */
async function connectWithinShare(server: string, open: () => Promise<Connection>): Promise<Connection> {
  // A burst would fill the server before any process has counted. The wait is bounded, since the others may hang at another server.
  const isBurst = (): boolean => opening >= 4;
  for (let polls = 400; polls > 0 && isBurst(); polls--) await pause(5, { clock: systemClock });
  if (refusals.has(server)) throw refusals.get(server);
  opening += 1;
  let connection: Connection | undefined;
  try {
    connection = await open();
    const { rows } =
      await connection.run(sql`SELECT 4 * count(*) > 3 * current_setting('max_connections')::int AS crowded
      FROM pg_stat_get_activity(NULL) WHERE application_name = 'muster/sql'`);
    if (rows[0]?.['crowded'] !== true) return connection;
    throw Object.assign(new Error('Jobs have three quarters of max_connections already.'), {
      code: codes.tooManyClients,
    });
  } catch (error) {
    connection?.close();
    if (codeOf(error) === codes.tooManyClients && !refusals.has(server)) {
      refusals.set(server, error);
      setTimeout(() => refusals.delete(server), 500).unref();
    }
    throw error;
  } finally {
    opening -= 1;
  }
}

function placeOf({ url: given }: PostgresOptions, replica: Replica): Place {
  const url = typeof given === 'function' ? withIdAsName(given(replica), replica) : given;
  // The message leaves the value out, since it may have a password. The id of a shard may bring an @ into the path.
  if (url === undefined || !(postgresRules.url.holds(url) || URL.canParse(url)))
    throw badOptions('The url of postgres must be like postgres://user@host/database.');
  const named = partsOf(url).database;
  const database = typeof given === 'function' ? named : nameOf(named, replica);
  if (Buffer.byteLength(database) > 63)
    throw badOptions(
      `PostgreSQL would cut the name ${database} to 63 bytes; pass a function as url that gives a shorter one.`,
    );
  return { url, database };
}

/**
 * A name that a URL can lead to. That resolves `.` and `..`, and the protocol ends a name at a zero. `pg` does not decode `?` and `#`,
 * so names have their codes.
 */
function nameOf(prefix: string, { node, shard }: Replica): string {
  const name = `${prefix}_${node}_${shard}`;
  if (!/\/\.\.?(?:\/|$)|\0|%3F|%23/.test(name)) return name.replaceAll(/[?#]/g, encodeURIComponent);
  throw badOptions(
    `The shard ${shown(shard)} cannot be a part of a database's name; give it another id, or pass a function as url.`,
  );
}

/** Opens a session outside the pool of jobs, and waits as they do. */
function sessionAt(place: Place, signal?: AbortSignal): Promise<Session> {
  return retry(() => openSession(place), {
    clock: systemClock,
    signal,
    backoff: { first: 10, max: 250 },
    deadline: systemClock.now() + busyTimeout,
    isTemporary: isAway,
  });
}

/** Runs statements outside the shard's database, and returns the rows of the last. */
async function atServer({ url }: Place, ...statements: Sql[]): Promise<Row[]> {
  const session = await sessionAt({ url, database: 'postgres' });
  const connection = connectionOf(session, 'write');
  try {
    let rows: Row[] = [];
    for (const statement of [...session.watchClient.map((setting) => sql.raw(`SET ${setting}`)), ...statements])
      ({ rows } = await connection.run(statement));
    return rows;
  } finally {
    connection.close();
  }
}

/** A comment says which node has exported or imported a database, and so may drop it. The id of a node has no quotes. */
const markOf = ({ node }: Replica): string => `A replica of the Muster node ${node}`;
const marking = (place: Place, replica: Replica): Sql =>
  sql`COMMENT ON DATABASE ${identifier(place.database)} IS '${sql.raw(markOf(replica))}'`;

/** Undefined: there is no such database. */
async function commentOf(place: Place): Promise<string | undefined> {
  const query = sql`SELECT coalesce(shobj_description(oid, 'pg_database'), '') AS comment FROM pg_database WHERE datname = ${place.database}`;
  return (await atServer(place, query))[0]?.['comment'] as string | undefined;
}

async function dump(place: Place, replica: Replica, file: string, signal: AbortSignal): Promise<About> {
  await runProgram('pg_dump', ['--format=custom', `--file=${file}`], {
    session: await sessionAt(place, signal),
    signal,
  });
  if ((await commentOf(place)) === '') await atServer(place, marking(place, replica));
  // The columns for locales differ between versions, so they are read from JSON.
  const [database] = await atServer(
    place,
    sql`SELECT oid, pg_get_userbyid(datdba) AS owner, format('OWNER %I CONNECTION LIMIT %s ENCODING %s LC_COLLATE %L LC_CTYPE %L ',
        pg_get_userbyid(datdba), datconnlimit, encoding, datcollate, datctype) || concat(
        CASE j->>'datlocprovider' WHEN 'c' THEN 'LOCALE_PROVIDER libc' WHEN 'i' THEN 'LOCALE_PROVIDER icu ICU_LOCALE '
          WHEN 'b' THEN 'LOCALE_PROVIDER builtin BUILTIN_LOCALE ' END,
        quote_literal(coalesce(j->>'datlocale', j->>'daticulocale')), ' ICU_RULES ' || quote_literal(j->>'daticurules')) AS options
      FROM pg_database d, to_jsonb(d) j WHERE datname = ${place.database}`,
  );
  const settings = await atServer(
    place,
    sql`SELECT option_name AS name, option_value AS value, pg_get_userbyid(nullif(setrole, 0)) AS role
      FROM pg_db_role_setting, pg_options_to_table(setconfig) WHERE setdatabase = ${database?.['oid']}`,
  );
  const grants = await atServer(
    place,
    sql`SELECT concat(privilege_type, ' ON DATABASE ? TO ', coalesce(quote_ident(pg_get_userbyid(nullif(grantee, 0))), 'PUBLIC'),
        CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END) AS grant
      FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE oid = ${database?.['oid']}`,
  );
  return {
    options: database?.['options'] as string,
    settings: settings.filter(({ role }) => role === null),
    settingsOfRoles: settings.filter(({ role }) => role !== null),
    rights: { owner: database?.['owner'] as string, grants: grants.map(({ grant }) => grant as string) },
  };
}

/** Returns the SQL of the rights and settings that the server has refused. */
async function create(place: Place, replica: Replica, about: About): Promise<string[]> {
  const { options, settings, settingsOfRoles = [], rights } = about;
  const database = identifier(place.database);
  const refused: string[] = [];
  const attempt = (...statements: Sql[]): Promise<unknown> =>
    // It begins before a setting can make it read-only.
    atServer(place, sql`BEGIN`, ...statements, sql`COMMIT`).catch((error: unknown) => {
      if (!refusedSetting.test(codeOf(error))) throw error;
      refused.push(`BEGIN; ${statements.map(numbered).join('; ')}; COMMIT; -- ${messageOf(error)}`);
    });
  await atServer(
    place,
    // A client that connected before the rights are set would stay connected.
    sql`CREATE DATABASE ${database} TEMPLATE template0 ALLOW_CONNECTIONS false ${sql.raw(options)}`,
    marking(place, replica),
    ...(rights ? [sql`REVOKE ALL ON DATABASE ${database} FROM PUBLIC, ${identifier(rights.owner)}`] : []),
  );
  for (const grant of rights?.grants ?? [])
    await attempt(sql.raw(`GRANT ${grant.replace('?', () => numbered(database))}`));
  await atServer(place, sql`ALTER DATABASE ${database} ALLOW_CONNECTIONS true`);
  for (const { name, value, role } of [...settings, ...settingsOfRoles])
    await attempt(
      // Unlike SET, this takes a list as it is stored.
      sql`SELECT set_config(${literal(name as string)}, ${literal(value as string)}, true)`,
      sql`ALTER ${role ? sql`ROLE ${identifier(role as string)} IN DATABASE` : sql`DATABASE`} ${database} SET ${identifier(name as string)} FROM CURRENT`,
    );
  return refused;
}
