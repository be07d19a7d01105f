/** Sends the records of a run as a stream of rows. They have the arguments and tokens of all checkpoints, which may not fit into one message. */
import type { Leftovers } from './records.ts';
import type { Reply } from './reply.ts';
import { valueOf } from './reply.ts';

interface Lists {
  readonly completed?: readonly unknown[];
  readonly snapshots?: readonly unknown[];
  readonly leftovers?: Leftovers;
}

interface Item {
  readonly is: 'item';
  readonly of: 'completed' | 'snapshots' | 'begun';
  readonly value: unknown;
}

/** A row for each item of its lists, and then one for the rest. */
export function* rowsOf(whole: Lists): Generator<Item | Reply> {
  const { completed = [], snapshots = [], leftovers } = whole;
  for (const value of completed) yield { is: 'item', of: 'completed', value };
  for (const value of snapshots) yield { is: 'item', of: 'snapshots', value };
  for (const value of leftovers?.begun ?? []) yield { is: 'item', of: 'begun', value };
  yield { is: 'value', value: withItems(whole, []) };
}

/** The values of a stream, in which some may come in rows. @throws EngineError as the owner has thrown it */
export async function* valuesIn(rows: AsyncIterable<unknown>): AsyncGenerator {
  const items: Item[] = [];
  for await (const row of rows as AsyncIterable<Item | Reply>) {
    if (row.is === 'item') items.push(row);
    else {
      const answer = valueOf(row);
      if ('value' in answer)
        yield items.length === 0 ? answer.value : withItems(answer.value as Lists, items.splice(0));
    }
  }
}

function withItems(whole: Lists, items: readonly Item[]): unknown {
  const list = (name: Item['of']): unknown[] => items.filter(({ of }) => of === name).map(({ value }) => value);
  return {
    ...whole,
    ...(whole.completed && { completed: list('completed') }),
    ...(whole.snapshots && { snapshots: list('snapshots') }),
    ...(whole.leftovers && { leftovers: { ...whole.leftovers, begun: list('begun') } }),
  };
}
