import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Operation } from './operations.ts';
import type { Draft } from './owner.ts';
import { DocumentOwner } from './owner.ts';
import { checkTree } from '../../test/simulation.ts';
import type { NodeRecord } from './tree.ts';
import { childrenIn, recordIn, rootId, treeOf, volatileId } from './tree.ts';

const insert = (id: string, parent: string, after?: string): Operation => ({
  do: 'insert',
  id,
  type: '',
  name: id,
  fields: {},
  place: { parent, after },
});

function commit(owner: DocumentOwner, draft: Draft): boolean {
  try {
    const event = owner.merge(draft);
    if (event !== undefined) owner.apply(event);
    return true;
  } catch {
    return false;
  }
}

const draft = (id: string, operations: readonly Operation[], base?: number): Draft => ({
  id,
  from: 0,
  operations,
  base,
});

describe('The owner of a document', () => {
  it('has one order of children for parallel insertions, whichever is committed first', () => {
    const orders = ['x y', 'y x'].map((order) => {
      const owner = new DocumentOwner();
      commit(owner, draft('first', [insert('1', rootId), insert('2', rootId)]));
      for (const id of order.split(' ')) expect(commit(owner, draft(id, [insert(id, rootId, '1')], 1))).toBe(true);
      return [...childrenIn(owner.tree, rootId)].map(({ id }) => id);
    });
    expect(orders[0]).toEqual(orders[1]);
    expect(orders[0]?.filter((id) => !'x y'.includes(id))).toEqual([volatileId, '1', '2']);
  });

  it('keeps a tree whatever transactions do at the same time, and repeats it from its events', () => {
    const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
    const id = fc.constantFrom(...ids);
    const parent = fc.constantFrom(rootId, volatileId, ...ids);
    const operation: fc.Arbitrary<Operation> = fc.oneof(
      fc.tuple(id, parent).map(([one, to]) => insert(one, to)),
      fc.tuple(id, parent).map(([one, to]): Operation => ({ do: 'move', id: one, place: { parent: to } })),
      id.map((one): Operation => ({ do: 'remove', id: one })),
      fc.tuple(id, fc.nat(3)).map(([one, n]): Operation => ({ do: 'set', id: one, fields: { n } })),
    );
    /** Each transaction begins some revisions before its commit. */
    const transaction = fc.record({ operations: fc.array(operation, { maxLength: 4 }), late: fc.nat(3) });
    fc.assert(
      fc.property(fc.array(transaction, { maxLength: 25 }), (transactions) => {
        const [owner, later] = [new DocumentOwner(), new DocumentOwner()];
        for (const [at, { operations, late }] of transactions.entries()) {
          try {
            const event = owner.merge(draft(`${at}`, operations, Math.max(0, owner.revision - late)));
            if (event === undefined) continue;
            owner.apply(event);
            later.apply(structuredClone(event));
          } catch (error) {
            expect(error).toMatchObject({ name: 'EngineError' });
          }
          checkTree(owner.tree);
        }
        expect(later.tree).toEqual(owner.tree);
      }),
      { numRuns: 500 },
    );
  });

  it('commits a transaction once, however often it is told', () => {
    const owner = new DocumentOwner();
    const once = draft('one', [insert('a', rootId)]);
    expect([commit(owner, once), commit(owner, once)]).toEqual([true, true]);
    expect([owner.revision, owner.committed('one')]).toEqual([1, 1]);
  });

  it('restores an earlier revision without its scratch part, and refuses transactions from before', () => {
    const owner = new DocumentOwner();
    commit(owner, draft('1', [insert('a', rootId)]));
    commit(owner, draft('2', [insert('b', 'a'), insert('scratch', volatileId)]));
    owner.apply({ is: 'restore', to: 1 });
    expect(recordIn(owner.tree, 'b')).toBeUndefined();
    expect(recordIn(owner.tree, 'scratch')).toBeDefined();
    expect(commit(owner, draft('late', [insert('c', 'a')], 2))).toBe(false);
    expect(commit(owner, draft('new', [insert('c', 'a')]))).toBe(true);
    owner.apply({ is: 'clear' });
    expect([...childrenIn(owner.tree, volatileId)]).toEqual([]);
    checkTree(owner.tree);
  });

  it('answers with the same bytes, however large the document is', () => {
    const sizes = [1_000, 100_000].map((size) => {
      const records = Array.from({ length: size }, (_, n): NodeRecord => ({
        ...{
          id: `n${String(n).padStart(6, '0')}`,
          type: 'leaf',
          name: 'leaf',
          parent: rootId,
          order: String(n).padStart(6, '0'),
        },
        ...{ fields: { size: 1 }, born: 1, changed: {} },
      }));
      const [root] = [recordIn(new DocumentOwner().tree, rootId)];
      const owner = new DocumentOwner(treeOf([...records, ...(root === undefined ? [] : [root])]), 1);
      return JSON.stringify([
        owner.ask({ is: 'get', ids: ['n000500'] }),
        owner.ask({ is: 'children', id: rootId, filter: { count: 100, after: 'n000500' } }),
      ]).length;
    });
    expect(sizes[0]).toBe(sizes[1]);
  });
});
