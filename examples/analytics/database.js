// The ways in which a query asks the shards. Each takes SQL, and `values` for its $1, $2, …
// They accept only what gives the same answer as one database with all rows, and refuse everything else.
import { inspect } from 'node:util';
import { checkNames } from './duckdb.js';

const isNumber = (value) => typeof value === 'number';
const isText = (value) => typeof value === 'string';
const isExact = (value) => typeof value === 'bigint' || (isNumber(value) && Math.abs(value) < 2 ** 53);
const isDigits = (value) => isExact(value) || (isText(value) && /^-?\d+(\.\d+)?$/.test(value));

/**
 * The types that keep their order and equality on the way. `adds`: they can be summed. `takes`: what `where` compares them with.
 * `casts`: a value has many spellings, so DuckDB reads that of `where`. BLOB is missing, since DuckDB missorts zero bytes at the end.
 */
const kinds = [
  { types: /^U?(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)$/, adds: true, takes: isDigits },
  { types: /^DECIMAL\(\d+,\d+\)$/, adds: true, takes: isDigits, compare: 'number' },
  { types: /^DOUBLE$/, adds: true, takes: isNumber },
  { types: /^FLOAT$/, takes: isText, casts: true },
  { types: /^VARCHAR$/, takes: (value) => isText(value) && value.isWellFormed(), compare: 'codepoint' },
  { types: /^(DATE|TIMESTAMP|TIMESTAMP WITH TIME ZONE|TIME|UUID)$/, takes: isText, casts: true },
  { types: /^BOOLEAN$/, takes: (value) => typeof value === 'boolean' },
];

function check(holds, message) {
  if (!holds) throw new Error(message);
}

function checkOptions(options, known) {
  for (const name in options) check(known.includes(name), `There is no option ${name} here; use ${known.join(', ')}.`);
  check(Array.isArray(options.over ?? []), `over must be a list of shard ids; got ${inspect(options.over)}.`);
}

const ofRequest = ['values', 'limit', 'timeout', 'signal', 'priority', 'prefer', 'retry', 'trace'];
const ofGroups = [...ofRequest, 'over', 'by', 'of', 'where', 'orderBy', 'maxGroups'];

/** The type and kind of a column that is a key, is combined, or is sorted by. */
function columnOf(types, name) {
  const type = types.get(name);
  check(type, `The query has no column ${name}; it has ${[...types.keys()].join(', ')}.`);
  const kind = kinds.find((each) => each.types.test(type));
  check(
    kind,
    `The column ${name} has the type ${type}, which cannot be compared across shards; cast it to VARCHAR or a number.`,
  );
  return { type, ...kind };
}

/** A field to sort by. As in DuckDB, null comes last. */
function sorting(types, order) {
  const given = isText(order) ? { field: order } : order;
  checkOptions(given, ['field', 'direction', 'nulls']);
  const { field, direction = 'asc', nulls = 'last' } = given;
  return { field, direction, nulls, compare: columnOf(types, field).compare };
}

/** A comment, or else something quoted or one other character. */
const tokens = /(--[^\n\r]*|\/\*[^]*?\*\/)|\be'(?:\\[^]|[^'\\])*'|'[^']*'|"[^"]*"|(\$\w*\$)[^]*?\2|[^\s;]/gi;

/** Without the semicolons and comments at its end, since a subquery cannot have a semicolon. */
function asSubquery(sql) {
  const last = [...sql.matchAll(tokens)].findLast(([, comment]) => comment === undefined);
  return `(${sql.slice(0, last.index + last[0].length)}\n)`;
}

function withoutNumber(numbered) {
  const { '#': _, '#round': __, ...row } = numbered;
  return row;
}

export function databaseOf(cluster) {
  const { grouped, rows } = cluster.jobs;
  const described = new Map();

  /** Asks the first shard of a query with these options. */
  function askOne(sql, values, { over, timeout, signal }) {
    return rows.scatter({ sql, values }, { over: [over?.[0] ?? cluster.shards[0].id], timeout, signal }).toArray();
  }

  /** Calls `ask` with the types of the query's columns. Those of last time may be outdated by other `values`, or by a new file. */
  async function withTypes(sql, options, ask) {
    const attempt = (pairs) => ask(new Map(pairs), pairs.map((pair) => pair.join(' ')).join());
    const kept = described.get(sql);
    let failure;
    try {
      if (kept !== undefined) return await attempt(kept);
    } catch (error) {
      if (['timeout', 'cancelled'].includes(error.code)) throw error;
      failure = error;
    }
    const pairs = (await askOne(`DESCRIBE ${sql}`, options.values, options)).map((row) => [
      row.column_name,
      row.column_type,
    ]);
    if (String(pairs) === String(kept)) throw failure;
    checkNames(pairs.map(([name]) => name));
    if (described.size >= 1_000) described.clear();
    described.set(sql, pairs);
    return attempt(pairs);
  }

  /** The value of a condition, in the form in which its column is measured. */
  async function boundOf({ type, takes, casts }, [name, , value], options) {
    if (value === null || (type === 'DATE' && value instanceof Date)) return value;
    check(
      takes(value),
      `where cannot compare the ${type} ${name} with ${inspect(value)}; pass ${casts ? 'a text' : 'a value of that type'}.`,
    );
    if (casts) return (await askOne(`SELECT $1::${type} AS value`, [value], options))[0].value;
    return type === 'VARCHAR' ? Buffer.from(value) : value;
  }

  /** Translates a request for groups from the names of columns to Muster's terms, and the groups back. */
  async function grouping(types, { values, by = [], of = {}, where = [], orderBy, ...options }) {
    const named = [...by, ...Object.keys(of)];
    for (const name of named) columnOf(types, name);
    for (const name of types.keys()) {
      check(named.includes(name), `The column ${name} is in neither by nor of; add it to one, or do not select it.`);
      check(named.indexOf(name) === named.lastIndexOf(name), `by and of name the column ${name} twice; remove one.`);
    }
    // The field `#name` is null if the sum `name` has no values.
    const measures = Object.entries(of).map(([name, how]) => {
      const { type, adds } = columnOf(types, name);
      const known = adds ? ['sum', 'min', 'max'] : ['min', 'max'];
      check(known.includes(how), `Combine the ${type} ${name} with ${known.join(' or ')}, not with ${how}.`);
      return { name, marker: how === 'sum' ? `#${name}` : name, isBytes: type === 'VARCHAR' };
    });
    const markerOf = (field) => measures.find(({ name }) => name === field)?.marker;

    options.where = [];
    for (const condition of where) {
      const [name, relation] = condition;
      check(markerOf(name), `where takes only columns of \`of\`; put a condition on ${name} into the SQL.`);
      const bound = await boundOf(columnOf(types, name), condition, options);
      if (bound === null) options.where.push([markerOf(name), relation, null]);
      else options.where.push([markerOf(name), '!=', null], [name, relation, bound]);
    }
    // Muster knows the elements of a key by their index.
    options.orderBy = (orderBy && [...orderBy, ...by])?.flatMap((order) => {
      const { field, ...how } = sorting(types, order);
      if (by.includes(field)) return { ...how, field: by.indexOf(field) };
      return [markerOf(field), field].map((each) => ({ ...how, field: each }));
    });

    function rowOf({ key, value }) {
      const row = {};
      for (let at = 0; at < by.length; at++) row[by[at]] = key[at];
      for (const { name, marker, isBytes } of measures)
        row[name] = value[marker] === undefined ? null : isBytes ? Buffer.from(value[name]).toString() : value[name];
      return row;
    }
    return { args: { values, by, of }, options, rowOf };
  }

  return {
    /** Combines the groups of all shards. `by` names the columns of the key; `of` combines each other with 'sum', 'min' or 'max'. */
    async grouped(sql, given) {
      checkOptions(given, ofGroups);
      return withTypes(sql, given, async (types, columns) => {
        const { args, options, rowOf } = await grouping(types, { ...given, orderBy: given.orderBy ?? [] });
        return (await grouped.reduce({ sql, columns, ...args }, options)).map(rowOf);
      });
    },

    /** The same for any number of groups: the nodes combine them, and this yields them in batches. */
    async *streamed(sql, given) {
      checkOptions(given, ofGroups);
      const orderBy = given.orderBy ?? (given.limit === undefined ? undefined : []);
      const { batches, first, rowOf } = await withTypes(sql, given, async (types, columns) => {
        const { args, options, rowOf } = await grouping(types, { ...given, orderBy });
        const batches = grouped.groups({ sql, columns, ...args }, options).batches();
        return { batches, first: await batches.next(), rowOf };
      });
      try {
        for (let next = first; !next.done; next = await batches.next()) yield next.value.map(rowOf);
      } finally {
        await batches.return();
      }
    },

    /** Merges the rows of all shards by `orderBy`. */
    async merged(sql, given) {
      checkOptions(given, [...ofRequest, 'over', 'orderBy', 'skip']);
      const { values, orderBy, ...options } = given;
      check(orderBy?.length > 0, 'merged needs orderBy, a list of columns.');
      return withTypes(sql, given, async (types, columns) => {
        const by = orderBy.map((order) => sorting(types, order));
        // Each shard sorts as the merge does. All columns break ties, so that a replica can go on where another has stopped.
        const names = [...types.keys()];
        const order = by.map(
          ({ field, direction, nulls }) => `${names.indexOf(field) + 1} ${direction} NULLS ${nulls}`,
        );
        const sorted = `FROM ${asSubquery(sql)} ORDER BY ${[...order, ...names.map((_, at) => at + 1)].join()}`;
        return (await rows.merge({ sql: sorted, values, columns }, { by, ...options }).toArray()).map(withoutNumber);
      });
    },

    /** Asks any one node. For SQL that reads only small tables. */
    async small(sql, given = {}) {
      checkOptions(given, [...ofRequest, 'skip']);
      const { values, skip = 0, limit = Infinity, ...options } = given;
      const isCount = (count) => count >= 0 && Math.floor(count) === count;
      check(
        [skip, limit].every(isCount),
        `skip and limit must be whole numbers from 0; got ${inspect({ skip, limit })}.`,
      );
      // Another node may have the rows in another order. If one takes over, it begins anew, and only its rows count, also for the limit.
      const query = { sql, values, anew: true, most: skip + limit };
      const all = await rows.scatter(query, { parts: [0], ...options }).toArray();
      return all.slice(all.findLastIndex((row) => row['#'] === 1) + skip).map(withoutNumber);
    },
  };
}
