// Refuses a statement that reads anything but the declared tables. Shards check their part again, since their databases have more.
import { badOptions } from '@muster/base';
import type { Cte, Expression, From, Node, Query } from './tree.ts';
import { folded, isQuery, isTable, reads, replaced, table, withParts } from './tree.ts';

/** The allowed table functions. They only compute rows from their arguments. */
const tableFunctions = /^(range|generate_series|unnest|repeat|repeat_row|json_each|json_tree)$/;

/** Functions that read or change settings, the catalog or the environment. */
const forbidden =
  /^(current_setting|getenv|getvariable|(next|curr|set)val|write_log|json_serialize_plan|index_key|pg_get_(view|constraint)def|get_block_size)$/;

/** The new names of the statement's own entries of WITH. */
type Visible = ReadonlyMap<string, string>;

export interface Checked {
  /** Each entry of WITH has a name of its own here, so no name of a table is hidden. Tables are spelled as they were declared. */
  readonly tree: Query;
  /** The entries of WITH, each after those that it reads. */
  readonly ctes: ReadonlyMap<string, Cte>;
  /** The declared tables that it reads. */
  readonly tables: readonly string[];
}

export function check(statement: Query, declared: readonly string[]): Checked {
  const [ctes, tables] = [new Map<string, Cte>(), new Set<string>()];
  let count = 0;

  function visit<Tree>(tree: Tree, visible: Visible): Tree {
    return replaced(tree, (node) => {
      checkNode(node);
      return isQuery(node) ? visitQuery(node, visible) : isTable(node) ? visitTable(node, visible) : undefined;
    });
  }

  function visitQuery(query: Query, outer: Visible, ownName?: string): Query {
    checkNode(query);
    const visible = new Map(outer);
    const map = query.cte_map.map.map((entry): Cte => {
      const key = `muster_with_${(count += 1)}`;
      const value = withParts(entry.value, (part, field) =>
        field === 'query_node' ? visitQuery(part as Query, visible, key) : visit(part, visible),
      );
      visible.set(folded(entry.key), key);
      ctes.set(key, { key, value });
      return { key, value };
    });
    const { cte_name: recursive } = query as { cte_name?: string };
    const body = withParts(query, (part, field) => {
      if (field === 'cte_map') return { map: [] };
      if (recursive === undefined || ownName === undefined) return visit(part, visible);
      if (field === 'cte_name') return ownName;
      return visit(part, field === 'right' ? new Map(visible).set(folded(recursive), ownName) : visible);
    });
    // An entry that nothing reads must not make the query count as one of its tables.
    const read: Cte[] = [];
    for (const cte of map.toReversed()) if (reads([body, read], cte)) read.unshift(cte);
    return { ...body, cte_map: { map: read } };
  }

  function visitTable(from: From & { readonly table_name: string }, visible: Visible): From {
    const path = from.qualified_name?.path ?? [from.table_name];
    const [name, schema] = [folded(from.table_name), folded(path.slice(0, -1).join('.'))];
    const cte = schema === '' || schema === 'recurring' ? visible.get(name) : undefined;
    const found =
      cte ?? (schema === '' || schema === 'main' ? declared.find((each) => folded(each) === name) : undefined);
    if (found === undefined && schema !== '' && schema !== 'main')
      throw badOptions(`A statement cannot read "${path.join('.')}" from another schema; declare a view of it.`);
    if (found === undefined)
      throw badOptions(`The table "${path.join('.')}" is not declared; the declared tables: ${declared.join(', ')}.`);
    if (cte === undefined) tables.add(found);
    const renamed = {
      ...withParts(from, (part) => visit(part, visible)),
      ...table(found, from.alias || from.table_name),
    };
    return schema === 'recurring' ? { ...renamed, qualified_name: { path: [schema, found] } } : renamed;
  }

  const tree = visit(statement, new Map());
  return { tree, ctes, tables: [...tables].sort() };
}

function checkNode(node: Expression & From & { readonly query?: Node | null }): void {
  if (/INSERT|UPDATE|DELETE|MERGE|COPY|STATEMENT/.test(node.type ?? '') || (node.type === 'SHOW_REF' && !node.query))
    throw badOptions('A statement can only read the declared tables; send one SELECT.');
  const source = node.type === 'TABLE_FUNCTION' ? folded(node.function?.function_name ?? '') : undefined;
  if (source !== undefined && !tableFunctions.test(source))
    throw badOptions(`A statement cannot read from ${source}(); declare what it needs as a table.`);
  if (forbidden.test(folded(node.function_name ?? '')))
    throw badOptions(`A statement cannot call ${node.function_name}(), which reaches beyond the declared tables.`);
}
