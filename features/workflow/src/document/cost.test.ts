/** These count how often something is looked at, which does not depend on the machine. */
import { expect, it } from 'vitest';
import { Document } from './document.ts';
import { applied } from './operations.ts';
import { DocumentOwner } from './owner.ts';
import type { DocumentPort } from './port.ts';
import { localPort } from './port.ts';
import { answer } from './queries.ts';
import { emptyTree, recordIn, rootId } from './tree.ts';

it.each(['/all/', '//', '//all/'])(
  '`substitute` does twice the work for twice the paths that begin with %s',
  async (start) => {
    const work = async (count: number): Promise<number> => {
      const names = Array.from({ length: count }, (_, at) => `n${at}`);
      const owner = new DocumentOwner();
      const children = names.map((name) => ({ name, fields: { v: 1 } }));
      await new Document(localPort(owner)).update((change) => change.insert(rootId, { name: 'all', children }));
      let looks = 0;
      const tree = new Proxy(owner.tree, { get: (target, key): unknown => ((looks += 1), Reflect.get(target, key)) });
      const text = names.map((name) => `%{${start}${name}.v}%{/all/*.v}`).join('');
      expect(answer(tree, { is: 'text', text, options: { separator: '' } }, () => undefined)).toHaveLength(
        count * (count + 1),
      );
      return looks;
    };
    expect(await work(200)).toBeLessThan(2.1 * (await work(100)));
  },
);

it('A node that gets one field after another is not copied for each, and its earlier revisions stay', () => {
  const trees = [emptyTree];
  for (let at = 1; at <= 1_000; at += 1)
    trees.push(applied(trees.at(-1) ?? emptyTree, { do: 'set', id: rootId, fields: { [`k${at}`]: at } }, at));
  // A field is read whenever its node is copied.
  let copies = 0;
  Object.defineProperty(recordIn(trees[1_000] ?? emptyTree, rootId)?.fields, 'k1', { get: () => (copies += 1) });
  for (let at = 1_001; at <= 1_020; at += 1)
    trees.push(applied(trees.at(-1) ?? emptyTree, { do: 'set', id: rootId, fields: { k2: undefined, last: at } }, at));
  expect(copies).toBe(0);
  const [last, earlier] = [1_020, 500].map((at) => recordIn(trees[at] ?? emptyTree, rootId));
  expect([last?.fields['last'], last?.changed['k2'], Object.keys(last?.fields ?? {}).length]).toEqual([
    1_020, 1_020, 1_000,
  ]);
  expect([earlier?.fields['k2'], Object.keys(earlier?.changed ?? {}).length]).toEqual([2, 500]);
});

/** A document that counts the operations that its questions carry, and the most questions that were on their way. */
function counted(): { readonly document: Document; readonly counts: { operations: number; atOnce: number } } {
  const port = localPort();
  const counts = { operations: 0, atOnce: 0 };
  let underWay = 0;
  const ask: DocumentPort['ask'] = (question, draft) => {
    counts.operations += draft?.operations.length ?? 0;
    counts.atOnce = Math.max(counts.atOnce, (underWay += 1));
    return port.ask(question, draft).finally(() => (underWay -= 1));
  };
  return { document: new Document({ ...port, ask }), counts };
}

it('Questions that are asked together carry each change once, and see only the changes before them', async () => {
  const { document, counts } = counted();
  const numbers = Array.from({ length: 100 }, (_, at) => at);
  const seen = await document.update((change) => {
    const id = change.insert(rootId, { name: 'a' });
    return Promise.all(numbers.map((n) => (change.set(id, { n }), change.values('/a.n'))));
  });
  expect([seen.flat(), counts.operations]).toEqual([numbers, 101]);
});

it('Many questions of one transaction do not fill the mailbox of the owner, and come before its commit', async () => {
  const { document, counts } = counted();
  const change = document.begin();
  const asked = Array.from({ length: 300 }, () => change.find('/a'));
  change.insert(rootId, { name: 'a' });
  await change.commit();
  expect([(await Promise.all(asked)).flat(), counts.atOnce]).toEqual([[], 64]);
});
