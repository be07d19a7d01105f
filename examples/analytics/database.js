// The ways in which a query asks the shards. Each takes SQL, and `values` for its $1, $2, …

function withoutNumber(numbered) {
  const { '#': _, ...row } = numbered;
  return row;
}

/** A field to sort by, as DuckDB does it: null last, decimals by value although they travel as texts, and texts by their bytes. */
function sorting(order, typeOf) {
  const given = typeof order === 'string' ? { field: order } : order;
  const type = typeOf(given.field);
  const compare = type.startsWith('DECIMAL') ? 'number' : type === 'VARCHAR' ? 'codepoint' : undefined;
  return { nulls: 'last', ...(compare && { compare }), ...given };
}

/** Refuses a column whose values have another order once they have travelled: the text '99 days' is greater than '100 days'. */
function checkOrder(name, type) {
  if (/INTERVAL|ENUM|STRUCT|MAP|UNION|\]/.test(type))
    throw new Error(
      `The column ${name} has the type ${type}, which cannot be ordered or combined across shards; select a number, such as epoch() of an interval or enum_code() of an enum.`,
    );
}

/** Tells apart the values that DuckDB gets as different types. */
const kindOf = (value) =>
  Number.isInteger(value) ? `integer ${value === (value | 0)}` : Object.prototype.toString.call(value);

export function databaseOf(cluster) {
  const { grouped, rows } = cluster.jobs;
  const described = new Map();

  /** Asks the first shard of a query with these options. */
  function askOne(sql, values, { over, timeout, signal }) {
    const shard = (Array.isArray(over) ? over[0] : undefined) ?? cluster.shards[0].id;
    return rows.scatter({ sql, values }, { over: [shard], timeout, signal }).toArray();
  }

  /** Returns the names of the query's columns, a function that tells the type of one, and all as a text for the nodes to check. */
  async function describe(sql, values = [], options) {
    // `price * $1` is a decimal for 1, and a double for 1.5.
    const key = JSON.stringify([sql, values.map(kindOf)]);
    if (described.has(key)) return described.get(key);
    const pairs = (await askOne(`DESCRIBE ${sql}`, values, options)).map((row) => [row.column_name, row.column_type]);
    const types = new Map(pairs);
    const typeOf = (name) => {
      if (!types.has(name)) throw new Error(`The query has no column ${name}; it has ${[...types.keys()].join(', ')}.`);
      return types.get(name);
    };
    if (described.size >= 1_000) described.clear();
    const columns = pairs.map((pair) => pair.join(' ')).join();
    const description = { names: pairs.map(([name]) => name), typeOf, columns };
    described.set(key, description);
    return description;
  }

  /** Asks once more if the kept descriptions may be from before a shard got a new file. */
  function withFreshTypes(ask) {
    return ask().catch((error) => {
      if (!/has other columns|has no column|in neither by nor of|cannot be ordered/.test(error.message)) throw error;
      described.clear();
      return ask();
    });
  }

  /** A time has many spellings. DuckDB turns a text into the form in which the values of its type travel. */
  async function comparable(value, type, options) {
    if (typeof value !== 'string' || !/^(TIME|DATE|UUID)/.test(type)) return value;
    return (await askOne(`SELECT $1::${type} AS value`, [value], options))[0].value;
  }

  /** Translates a request for groups from the names of columns to Muster's terms, and the groups back. `usual`: the default of `orderBy`. */
  async function grouping(sql, { values, by = [], of = {}, where = [], orderBy, ...options }, usual) {
    const { names, typeOf, columns } = await describe(sql, values, options);
    const named = [...by, ...Object.keys(of)];
    for (const name of named) typeOf(name);
    for (const [at, name] of names.entries()) {
      if (names.indexOf(name) !== at) throw new Error(`The query has two columns ${name}; rename one with AS.`);
      if (!named.includes(name))
        throw new Error(`The column ${name} is in neither by nor of; add it to one, or do not select it.`);
    }
    const compared = [
      ...Object.keys(of),
      ...where.filter(([, relation]) => /[<>]/.test(relation)).map(([name]) => name),
      ...(orderBy ?? (options.limit === undefined ? [] : by)).map((order) => order.field ?? order),
    ];
    for (const name of compared) checkOrder(name, typeOf(name));
    // Muster knows the elements of a key by their index.
    const place = (name) => (by.includes(name) ? by.indexOf(name) : name);
    options.where = await Promise.all(
      where.map(async ([name, relation, value]) => [
        place(name),
        relation,
        await comparable(value, typeOf(name), options),
      ]),
    );
    if ((orderBy ?? usual) !== undefined)
      options.orderBy = (orderBy ?? usual)
        .map((order) => sorting(order, typeOf))
        .map((order) => ({ ...order, field: place(order.field) }));
    // A sum of no values is the number 0 in Muster, and null in SQL. Sums of decimals and bigints are never numbers otherwise.
    const measured = Object.keys(of).map((name) => ({
      name,
      none: /DECIMAL|BIGINT|HUGEINT/.test(typeOf(name)) ? 0 : null,
    }));
    function rowOf({ key, value }) {
      const row = {};
      for (let at = 0; at < by.length; at++) row[by[at]] = key[at];
      for (const { name, none } of measured) row[name] = value[name] === none ? null : (value[name] ?? null);
      return row;
    }
    return { args: { sql, values, columns, by, of }, options, rowOf };
  }

  return {
    /**
     * Combines the groups of all shards. `by` names the columns of the key, and `of` says how each other column is combined: 'sum',
     * 'min' or 'max'. Other options are those of `reduce`, with the names of columns as fields.
     */
    grouped(sql, given) {
      return withFreshTypes(async () => {
        const { args, options, rowOf } = await grouping(sql, given, given.by);
        return (await grouped.reduce(args, options)).map(rowOf);
      });
    },

    /** The same for any number of groups: the nodes combine them, and this yields them in batches. */
    async *streamed(sql, given) {
      const { batches, first, rowOf } = await withFreshTypes(async () => {
        const { args, options, rowOf } = await grouping(sql, given, given.limit === undefined ? undefined : given.by);
        const batches = grouped.groups(args, options).batches();
        return { batches, first: await batches.next(), rowOf };
      });
      try {
        for (let next = first; !next.done; next = await batches.next()) yield next.value.map(rowOf);
      } finally {
        await batches.return();
      }
    },

    /** Merges the rows of all shards. The SQL must sort them by `orderBy` and leave no ties, so that all replicas agree. */
    merged(sql, { values, orderBy, ...options }) {
      return withFreshTypes(async () => {
        const { typeOf, columns } = await describe(sql, values, options);
        const by = orderBy.map((order) => sorting(order, typeOf));
        for (const { field } of by) checkOrder(field, typeOf(field));
        return (await rows.merge({ sql, values, columns }, { by, ...options }).toArray()).map(withoutNumber);
      });
    },

    /** Asks any one node. For SQL that reads only small tables. */
    async small(sql, { values, skip = 0, limit = Infinity, ...options } = {}) {
      if (![skip, limit].every((count) => count >= 0 && Math.floor(count) === count))
        throw new Error(`skip and limit must be whole numbers from 0; got ${JSON.stringify({ skip, limit })}.`);
      // Another node may have the rows in another order. If one takes over, it begins anew, and only its rows count, also for the limit.
      const query = { sql, values, anew: true, most: skip + limit };
      const all = await rows.scatter(query, { parts: [0], ...options }).toArray();
      return all.slice(all.findLastIndex((row) => row['#'] === 1) + skip).map(withoutNumber);
    },
  };
}
