// A column of numbers or times is text if some cell has no clear value. A statement may show it, but must not order or compare it as text.
import { badOptions } from '@muster/base';
import { isQuantity } from './file-cells.ts';
import type { Checked } from './guard.ts';
import type { Expression, From, Modifier, Query, Select } from './tree.ts';
import { folded, isColumn, isJoin, isQuery, isSelect, nodesIn, valueOf } from './tree.ts';

/** `doubt`: the message for a statement that compares it. */
export interface Output {
  readonly name: string;
  readonly source?: string | undefined;
  readonly doubt?: string | undefined;
}

/** They compare their arguments, or compute with them. */
const comparing =
  /^([-+*/%]|\/\/|min|max|greatest|least|median|quantile\w*|(list|array)_(\w*sort|min|max|grade_up)|sum|avg|mean|round|abs)$/;

/** They compare only their second argument. */
const choosing = /^(arg_?(min|max)\w*|(min|max)_by)$/;

/** Their results are no text of the cell. */
const converting =
  /^(count|approx_count_distinct|len|length|strlen|typeof|hash|(try_)?strptime|!?~~\*?|contains|(starts|ends)_with|regexp_(matches|full_match))$/;

/** @throws ClusterError `bad_options` with the doubt of a column that the statement orders, compares or computes with */
export function checkDoubts(
  { tree, ctes }: Checked,
  tables: ReadonlyMap<string, readonly Output[]>,
  values: readonly unknown[],
): void {
  const known = new Map(tables);

  function ofQuery(query: Query, outer: readonly Output[]): readonly Output[] {
    if (isSelect(query)) return ofSelect(query, outer);
    const [first = [], ...others] = nodesIn([Object.values({ ...query, cte_map: [], modifiers: [] })], isNoQuery)
      .filter(isQuery)
      .map((part) => ofQuery(part, outer));
    const outputs = first.map(({ name, doubt }, at) => ({
      name,
      doubt: doubt ?? others.map((all) => (all.find((each) => each.name === name) ?? all[at])?.doubt).find(Boolean),
    }));
    checkOrders(query.modifiers, outputs, []);
    return outputs;
  }

  function ofSelect(query: Select, outer: readonly Output[]): readonly Output[] {
    const own = ofSource(query.from_table, outer);
    const outputs: Output[] = [];
    const scope = (): Output[] => [...own, ...outputs, ...outer];
    for (const item of query.select_list) {
      const name = folded(item.alias || (item.column_names?.at(-1) ?? ''));
      outputs.push(...(item.class === 'STAR' ? ofStar(item, own) : [{ name, doubt: doubtOf(item, scope()) }]));
    }
    partsOf([query.where_clause, query.group_expressions, query.having, query.qualify], scope());
    checkOrders(query.modifiers, outputs, scope());
    return outputs;
  }

  function ofStar(star: Expression, scope: readonly Output[]): Output[] {
    const replacements = (star.replace_list ?? []) as readonly { key: string; value: Expression }[];
    return scope
      .filter(({ source }) => !star.relation_name || source === folded(star.relation_name))
      .filter(({ name }) => !star.exclude_list?.map(folded).includes(name))
      .map((output) => {
        const replacement = replacements.find(({ key }) => folded(key) === output.name);
        return replacement ? { ...output, doubt: doubtOf(replacement.value, scope) } : output;
      });
  }

  function ofSource(from: From, outer: readonly Output[]): readonly Output[] {
    if (isJoin(from)) {
      const left = ofSource(from.left, outer);
      const both = [...left, ...ofSource(from.right, [...left, ...outer])];
      partsOf(from.condition, [...both, ...outer]);
      const isShared = (name: string): boolean => both.filter((each) => each.name === name).length > 1;
      for (const { name, doubt } of both)
        if (from.ref_type === 'NATURAL' ? isShared(name) : from.using_columns.map(folded).includes(name)) refuse(doubt);
      return both;
    }
    // A PIVOT has a source.
    const { source, subquery, table_name: table = '' } = from as From & { readonly source?: From };
    const outputs = source ? ofSource(source, outer) : subquery ? ofQuery(subquery.node, outer) : ofTable(table, outer);
    if (source) partsOf(Object.values({ ...from, source: [] }), outputs);
    return renamed(outputs, from.column_name_alias).map((output) => ({ ...output, source: folded(from.alias ?? '') }));
  }

  function ofTable(name: string, outer: readonly Output[]): readonly Output[] {
    const cte = ctes.get(name)?.value;
    if (cte && !known.has(name)) {
      // A recursive query reads itself.
      known.set(name, []);
      known.set(name, renamed(ofQuery(cte.query_node, outer), cte.aliases));
    }
    return known.get(name) ?? [];
  }

  function checkOrders(modifiers: readonly Modifier[], outputs: readonly Output[], scope: readonly Output[]): void {
    for (const { expression } of modifiers.flatMap(({ orders = [] }) => orders)) {
      if (expression.class === 'CONSTANT') refuse(outputs[Number(valueOf(expression, [])) - 1]?.doubt);
      else if (expression.class === 'STAR') refuse(doubtOf(expression, outputs));
      else refuse(doubtOf(expression, isColumn(expression) ? [...outputs, ...scope] : scope));
    }
  }

  /** The first doubt of the outermost expressions in `tree`. */
  function partsOf(tree: unknown, scope: readonly Output[]): string | undefined {
    const parts = nodesIn(tree, (node) => !node.class && isNoQuery(node)).filter((node) => node.class);
    return parts.map((part) => doubtOf(part, scope)).find(Boolean);
  }

  function doubtOf(node: Expression, scope: readonly Output[]): string | undefined {
    if (node.class === 'STAR') return ofStar(node, scope).find(({ doubt }) => doubt)?.doubt;
    if (isColumn(node)) {
      const [name, table] = (node.column_names ?? []).map(folded).toReversed();
      return scope.find((each) => each.name === name && (table === undefined || each.source === table))?.doubt;
    }
    refuse(partsOf([node.orders, node.order_bys], scope));
    const inner = node.subquery && node.subquery_type !== 'EXISTS' ? ofQuery(node.subquery.node, scope) : [];
    if (node.subquery_type === 'EXISTS') ofQuery(node.subquery?.node as Query, scope);
    const doubt = partsOf(Object.values({ ...node, partitions: [] }), scope) ?? inner[0]?.doubt;
    const call = folded(node.function_name ?? '');
    const isComparison = node.type?.startsWith('COMPARE_') || node.subquery_type === 'ANY';
    if (choosing.test(call)) refuse(partsOf(node.arguments?.[1], scope));
    if (comparing.test(call) || (isComparison && !seeksWord(node))) refuse(doubt);
    const isConverted = node.class === 'CAST' || converting.test(call) || /^OPERATOR_IS_/.test(node.type ?? '');
    return isComparison || isConverted ? undefined : doubt;
  }

  /** As in `price <> 'n/a'`. */
  function seeksWord({ type = '', right, children = [] }: Expression): boolean {
    const sought = (right ? [right] : children.slice(1)).map((node) => valueOf(node, values));
    return (
      /^COMPARE_((NOT)?EQUAL|(NOT_)?IN)$/.test(type) &&
      sought.every((value) => typeof value === 'string' && !isQuantity(value))
    );
  }

  ofQuery(tree, []);
}

const isNoQuery = (node: object): boolean => !isQuery(node);

const renamed = (outputs: readonly Output[], names: readonly string[] = []): Output[] =>
  outputs.map((output, at) => ({ ...output, name: folded(names[at] ?? output.name) }));

function refuse(doubt: string | undefined): void {
  if (doubt !== undefined) throw badOptions(doubt, { detail: 'sql' });
}
