// Replaces `now()` and its like in conditions by the time of the last stage. Each shard has its own clock, so only then can those conditions
// run on the shards.
import type { Session } from './engine.ts';
import {
  type Expression,
  folded,
  isJoin,
  isSelect,
  literal,
  nodesIn,
  type Query,
  replaced,
  withParts,
} from './tree.ts';

const clocks = /^(now|today|current_date|current_timestamp|get_current_timestamp|transaction_timestamp)$/;

function clockOf({
  class: kind,
  column_names: path,
  function_name: name,
  arguments: given,
}: Expression): string | undefined {
  const found = folded(
    (kind === 'FUNCTION' && given?.length === 0
      ? name
      : path?.length === 1 && /^current_/i.test(path[0] ?? '')
        ? path[0]
        : '') ?? '',
  );
  return clocks.test(found) ? found : undefined;
}

export const readsClock = (tree: Query): boolean => nodesIn(tree).some(clockOf);

/** `session` must be in the transaction that runs the last stage. `columns` are the names that the statement's tables have. */
export async function withTime(tree: Query, session: Session, columns: readonly string[]): Promise<Query> {
  const names = [
    ...columns,
    ...nodesIn(tree).flatMap((node) => [
      node.alias ?? '',
      ...((node as { aliases?: string[] }).aliases ?? []),
      ...((node as { column_name_alias?: string[] }).column_name_alias ?? []),
    ]),
  ];
  if (names.some((name) => /^current_/i.test(name))) return tree;
  const [time, date] = await session.expressions([
    `CAST(${literal(await session.value('now()::VARCHAR'))} AS TIMESTAMPTZ)`,
    `CAST(${literal(await session.value('current_date::VARCHAR'))} AS DATE)`,
  ]);
  // In a select list, the value would change the name of the column.
  const visit = <Tree>(part: Tree, isCondition: boolean): Tree =>
    replaced(part, (node) => {
      if (isSelect(node) || isJoin(node))
        return withParts(node, (inner, key) => visit(inner, key === 'where_clause' || key === 'condition'));
      const clock = isCondition ? clockOf(node) : undefined;
      return clock && { ...(/today|date/.test(clock) ? date : time), alias: node.alias };
    });
  return visit(tree, false);
}
