import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { rounds } from '@muster/rexi/testing';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EngineError } from '../errors.ts';
import { Document } from './document.ts';
import type { NewNode } from './new-node.ts';
import { DocumentOwner } from './owner.ts';
import type { DocumentPort } from './port.ts';
import { localPort } from './port.ts';
import { Transaction } from './transaction.ts';

/** A document whose owner can be started again, and then knows nothing but the newest revision. Questions and answers wait for `travel`. */
function restartable(travel?: () => Promise<unknown>): { readonly document: Document; readonly restart: () => void } {
  let owner = new DocumentOwner();
  const ask: DocumentPort['ask'] = (question, draft) => localPort(owner).ask(question, draft);
  const port: DocumentPort = {
    ask: travel === undefined ? ask : (...words) => travel().then(() => ask(...words).finally(travel)),
    commit: (draft) => localPort(owner).commit(draft),
    abort: (draft) => localPort(owner).abort(draft),
    watch: (after, signal) => owner.watch(after, signal),
  };
  return { document: new Document(port), restart: () => void (owner = new DocumentOwner(owner.tree, owner.revision)) };
}

describe('Transactions at the same time', () => {
  const name = fc.constantFrom('a', 'b', 'c.d');
  const action = fc.record({
    is: fc.constantFrom('set', 'set', 'unset', 'ensure', 'remove', 'rename', 'values', 'field', 'keys', 'list', 'text'),
    name,
    other: name,
    field: fc.constantFrom('n', 'constructor', '__proto__'),
  });
  type Action = typeof action extends fc.Arbitrary<infer T> ? T : never;
  /** Fields by the name of a node below `/top`. */
  type Model = Map<string, Map<string, unknown>>;

  function inModel(model: Model, { is, name, other, field }: Action, value: number): unknown {
    const fields = model.get(name);
    if (is === 'list') return [...model.keys()].toSorted();
    if (is === 'values' || is === 'field') return fields?.get(field);
    if (is === 'text') return fields?.has(field) ? String(fields.get(field)) : 'not_found';
    if (is === 'keys') return [...(fields?.keys() ?? [])].toSorted();
    if (is === 'remove') model.delete(name);
    else if (is === 'rename') {
      if (fields === undefined || model.has(other)) return undefined;
      model.set(other, fields).delete(name);
    } else {
      model.set(name, fields ?? new Map());
      if (is === 'set') model.get(name)?.set(field, value);
      if (is === 'unset') fields?.delete(field);
    }
    return undefined;
  }

  async function inDocument(change: Transaction, { is, name, other, field }: Action, value: number): Promise<unknown> {
    const path = `/top/${name}`;
    if (is === 'list') return (await change.find('/top/*')).map((node) => node.name).toSorted();
    if (is === 'values') return (await change.values(`${path}.${field}`))[0];
    if (is === 'text')
      return change.substitute(`%{${path}.${field}}`).catch((error: EngineError) => {
        if (error.code !== 'not_found') throw error;
        return error.code;
      });
    if (is === 'ensure') return void (await change.ensure(path));
    if (is === 'set' || is === 'unset')
      return change.set(await change.ensure(path), { [field]: is === 'set' ? value : undefined });
    const [node] = await change.find(path);
    if (is === 'field') return node && Object.hasOwn(node.fields, field) ? node.fields[field] : undefined;
    if (is === 'keys') return Object.keys(node?.fields ?? {}).toSorted();
    if (node !== undefined && is === 'remove') change.remove(node.id);
    else if (node !== undefined && (await change.find(`/top/${other}`)).length === 0) change.rename(node.id, other);
    return undefined;
  }

  it('read and leave what they would one after another, also if the owner starts again', async () => {
    const what = fc.oneof(
      { arbitrary: action, weight: 12 },
      { arbitrary: fc.constant('commit' as const), weight: 5 },
      fc.constant('restart' as const),
    );
    const program = fc.array(fc.tuple(fc.nat(2), what), { minLength: 40, maxLength: 80 });
    let commits = 0;
    const property = fc.asyncProperty(program, async (steps) => {
      const { document, restart } = restartable();
      const model: Model = new Map();
      const open = new Map<number, { change: Transaction; done: [Action, number, unknown][] }>();
      for (const [value, [who, step]] of steps.entries()) {
        const { change, done } = open.get(who) ?? { change: document.begin(), done: [] };
        open.set(who, { change, done });
        try {
          if (step === 'restart') restart();
          else if (step !== 'commit') done.push([step, value, await inDocument(change, step, value)]);
          else {
            open.delete(who);
            await change.commit();
            if (change.draft(true).operations.length === 0) continue;
            commits += 1;
            for (const [each, written, seen] of done) assert.deepEqual(seen, inModel(model, each, written));
            const nodes = await document.find('/top/*');
            assert.equal(nodes.length, model.size);
            assert.deepEqual(new Map(nodes.map((node) => [node.name, new Map(Object.entries(node.fields))])), model);
          }
        } catch (error) {
          if (!(error instanceof EngineError && error.code === 'conflict')) throw error;
          open.delete(who);
        }
      }
    });
    await fc.assert(property, { numRuns: rounds(40) });
    expect(commits).toBeGreaterThan(40);
  });

  it('conflict if their first question has found nothing, and that has come while the owner started again', async () => {
    const { document, restart } = restartable();
    const change = document.begin();
    await expect(change.substitute('%{/a.n}')).rejects.toMatchObject({ code: 'not_found' });
    await document.update((other) => other.insert(other.root, { name: 'a', fields: { n: 1 } }));
    restart();
    const goOn = change.ensure('/lacks-a').then(() => change.commit());
    await expect(goOn).rejects.toMatchObject({ code: 'conflict' });
  });

  it('conflict over an answer that was still on its way at the commit', async () => {
    const { document } = restartable();
    const id = await document.update((change) =>
      change.insert(change.root, { name: 'c', fields: { a: 'on', b: 'on' } }),
    );
    const turnOff = (own: string, other: string): Promise<unknown> => {
      const change = document.begin();
      const seen = change.substitute(`%{/c.${other}}`);
      change.set(id, { [own]: 'off' });
      return change.commit().then(
        () => seen,
        ({ code }: EngineError) => code,
      );
    };
    expect(await Promise.all([turnOff('a', 'b'), turnOff('b', 'a')])).toEqual(['on', 'conflict']);
  });

  it('go on after the owner started again, if what they have read is still so', async () => {
    const { document, restart } = restartable();
    await document.update((change) => change.insert(change.root, { name: 'a', fields: { n: 1, m: 1 } }));
    const [right, stale] = [document.begin(), document.begin()];
    await Promise.all([right.values('/a.n'), stale.values('/a.m')]);
    await right.ensure('/new/mine');
    await document.update(async (change) => change.set(await change.one('/a'), { m: 2 }));
    await document.update((change) => change.ensure('/new/theirs'));
    restart();
    await expect(stale.values('/a.n')).rejects.toMatchObject({ code: 'conflict' });
    expect(await right.values('/a.n')).toEqual([1]);
    restart();
    await right.commit();
    expect(await document.find('/new/*')).toHaveLength(2);
  });
});

describe('A transaction', () => {
  it('does not answer its first question with a change that it has made later', async () => {
    const { document } = restartable();
    const change = document.begin();
    const before = change.substitute('%{/a.n}').catch(({ code }: EngineError) => code);
    change.insert(change.root, { name: 'a', fields: { n: 1 } });
    expect(await Promise.all([before, change.values('/a.n')])).toEqual(['not_found', [1]]);
  });

  it('answers each question without its later changes, in whatever order messages arrive and the owner starts again', async () => {
    const steps = fc.array(fc.constantFrom('set', 'ask', 'miss', 'restart', 'other'), { minLength: 10, maxLength: 30 });
    const property = fc.asyncProperty(fc.scheduler(), steps, async (scheduler, all) => {
      const travel = (): Promise<unknown> => scheduler.schedule(Promise.resolve());
      const { document, restart } = restartable(travel);
      const other = (): Promise<unknown> => document.update((change) => change.insert(change.root, {}));
      const change = document.begin();
      const id = change.insert(change.root, { name: 'a', fields: { n: 0 } });
      const [answers, expected]: [Promise<unknown>[], unknown[]] = [[], []];
      let n = 0;
      for (const step of all) {
        if (step === 'set') change.set(id, { n: (n += 1) });
        else if (step === 'restart') void travel().then(restart);
        else if (step === 'other') void travel().then(other);
        else {
          answers.push(
            change.substitute(step === 'ask' ? '%{/a.n}' : '%{/b.n}').catch(({ code }: EngineError) => code),
          );
          expected.push(step === 'ask' ? String(n) : 'not_found');
        }
      }
      change.set(id, { n: 'last' });
      const [seen] = await scheduler.waitFor(Promise.all([Promise.all(answers), change.commit()]));
      assert.deepEqual(seen, expected);
    });
    await fc.assert(property, { numRuns: rounds(100) });
  });

  it('has nothing to commit after its abort, although the owner still knows its changes', async () => {
    const port = localPort();
    const change = new Transaction({ port, newId: randomUUID, isOfCheckpoint: true });
    change.insert(change.root, { name: 'a' });
    await Promise.all([change.find('/a'), change.abort()]);
    await port.commit(change.draft(true));
    expect(await new Document(port).find('/a')).toEqual([]);
  });

  it('of a checkpoint has the answers to its questions when its commit resolves', async () => {
    const change = new Transaction({ port: localPort(), newId: randomUUID, isOfCheckpoint: true });
    void change.find('/a');
    change.insert(change.root, { name: 'b' });
    await change.commit();
    expect(change.draft(true).read).toContain('/a');
  });

  it('of a checkpoint can be aborted after its commit has failed', async () => {
    const ask = () => Promise.reject(new EngineError('conflict', { detail: 'it has changed' }));
    const change = new Transaction({ port: { ...localPort(), ask }, newId: randomUUID, isOfCheckpoint: true });
    change.insert(change.root, { name: 'b' });
    await expect(Promise.all([change.find('/a'), change.commit()])).rejects.toMatchObject({ code: 'conflict' });
    await change.abort();
    expect(change.draft(true).operations).toEqual([]);
  });

  it('is applied once, however late it is committed again', async () => {
    const { document, restart } = restartable();
    const id = await document.update((other) => other.insert(other.root, { name: 'a' }));
    const change = document.begin();
    change.set(id, { n: 'old' });
    const revision = await change.commit();
    await document.update((other) => other.set(id, { n: 'new' }));
    restart();
    expect([await change.commit(), await document.values('/a.n')]).toEqual([revision, ['new']]);
  });

  it('stays open if its commit is refused for an `ensure` that is under way', async () => {
    const document = new Document();
    const change = document.begin();
    const ensured = change.ensure('/a/b');
    await expect(change.commit()).rejects.toThrow('`await` is missing');
    await ensured;
    await change.commit();
    expect(await document.find('/a/b')).toHaveLength(1);
  });

  it('refuses at once what no message can carry, and keeps the rest', async () => {
    const { document } = restartable();
    const change = document.begin();
    const part = { fields: { bytes: new Uint8Array(9_000_000) } };
    change.insert(change.root, { name: 'first', ...part });
    expect(() => change.insert(change.root, { name: 'second', children: [part] })).toThrow('16711680 bytes');
    const deep = Array.from({ length: 27 }).reduce((inner) => [inner], 1);
    expect(() => change.set(change.root, { deep })).toThrow('26 levels');
    for (const fields of [{ ['k'.repeat(257)]: 1 }, { in: [{ '\ud83d': 1 }] }])
      expect(() => change.set(change.root, fields)).toThrow('at most 256 bytes');
    expect(change.draft(true).operations).toHaveLength(1);
  });

  it('takes a tree that is deeper than the stack, and refuses one that contains itself', async () => {
    const document = new Document();
    const tree = Array.from({ length: 8_000 }).reduce<NewNode>((inner) => ({ type: 'x', children: [inner] }), {});
    await document.update((change) => change.insert(change.root, tree));
    expect(await document.descendants()).toHaveLength(8_002);
    const loop = { name: 'loop', children: [] as NewNode[] };
    loop.children.push(loop);
    expect(() => document.begin().insert(document.root, loop)).toThrow('100000 levels');
  });

  it('keeps all values of JSON that has keys of a node', async () => {
    const document = new Document();
    const form = { name: 'form', title: 'Order', fields: { title: 'text' }, id: 5, parent: 3, revision: 9 };
    await document.update((change) => change.insert(change.root, form));
    const { fields } = await document.one('/form');
    expect(fields).toEqual({ title: 'text', '@title': 'Order', id: 5, parent: 3, revision: 9 });
  });

  it('copies an error when it is set', () => {
    const change = restartable().document.begin();
    const error = Object.assign(new TypeError('first'), { tried: ['a'] });
    change.set(change.root, { error });
    error.message = 'second';
    error.tried.push('b');
    const kept = expect.objectContaining({ name: 'TypeError', message: 'first', tried: ['a'] }) as unknown;
    expect(change.draft().operations).toMatchObject([{ fields: { error: kept } }]);
  });

  it('makes one operation of a loop that sets fields of one node', () => {
    const change = new Document().begin();
    for (const field of 'abc') change.set(change.root, { [field]: 1 });
    expect(change.draft().operations).toMatchObject([{ fields: { a: 1, b: 1, c: 1 } }]);
  });
});

describe('A transaction', () => {
  const promise = Promise.resolve({ name: 'b' }) as never;

  it.each<[string, (change: Transaction, id: string) => unknown, string]>([
    ['a promise as the node to change', (change) => change.set(promise, {}), '`await` is missing'],
    ['a promise as the node to read', (change) => change.get(promise), '`await` is missing'],
    ['a promise as fields', (change, id) => change.set(id, promise), '`await` is missing'],
    ['a promise as a child', (change, id) => change.insert(id, { children: [promise] }), '`await` is missing'],
    ['a list as a place', (change, id) => change.insert(change.root, {}, { before: [{ id }] as never }), 'its id'],
    ['a Map as fields', (change, id) => change.insert(id, { fields: new Map([['a', 1]]) as never }), 'Fields must'],
    ['an error as fields', (change, id) => change.set(id, new Error('full') as never), 'Fields must'],
    ['a query as fields', (change, id) => change.set(id, new URLSearchParams('a=1') as never), 'Fields must'],
    ['the bytes of a file as a node', (change, id) => change.insert(id, Buffer.from('{}') as never), 'A node must'],
    ['a node as a place', (change, id) => change.move(id, change.root, { id } as never), 'A place must'],
    ['two places', (change, id) => change.move(id, change.root, { before: id, after: id }), 'cannot be combined'],
    [
      'bytes in a text',
      (change, id) => (change.set(id, { b: new ArrayBuffer(1) }), change.substitute('%{/a.b}')),
      'no text',
    ],
    [
      'the bytes of a file in a text',
      (change, id) => (change.set(id, { b: Buffer.from('a') }), change.substitute('%{/a.b}')),
      'no text',
    ],
    ['a path without a field', (change) => change.substitute('%{/a} %{/a.name}'), 'needs an attribute'],
    ['a text as fields', (change, id) => change.set(id, 'port' as never), 'Fields must'],
    ['a missing name', (change, id) => change.rename(id, undefined as never), 'A name must'],
    ['an object in a text', (change, id) => (change.set(id, { b: [{}] }), change.substitute('%{/a.b}')), 'no text'],
  ])('refuses %s', async (_, act, message) => {
    await expect(new Document().update(async (change) => act(change, await change.ensure('/a')))).rejects.toThrow(
      message,
    );
  });

  it('finds a node by the number that it was renamed to', async () => {
    const document = new Document();
    await document.update(async (change) => change.rename(await change.ensure('/a'), 5 as never));
    expect(await document.values('/5.name')).toEqual(['5']);
    expect(await document.children(document.root, { name: 5 as never })).toHaveLength(1);
  });

  it('changes a node once for all fields that it sets between insertions', async () => {
    const document = new Document();
    const change = document.begin();
    for (const name of ['a', 'b', 'c']) change.set(change.root, { [name]: change.insert(change.root, { name }) });
    expect(change.draft().operations).toHaveLength(4);
    change.set(change.root, { a: undefined });
    await change.commit();
    expect(Object.keys((await document.one('/')).fields)).toEqual(['b', 'c']);
  });
});

it('A transaction has no result while an `ensure` of it is under way', async () => {
  const change = new Document().begin();
  const ensured = change.ensure('/a');
  expect(() => change.draft(true)).toThrow('`await` is missing');
  await ensured;
  expect(change.draft(true).operations).toHaveLength(1);
});
