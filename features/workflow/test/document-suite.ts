import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Document } from '../src/document/document.ts';
import type { DocumentChange } from '../src/document/owner.ts';
import type { NewNode, Transaction } from '../src/document/transaction.ts';

/** Opens documents for tests: an empty one for a new name, and one more handle for a known one. */
export interface Documents {
  open(name: string): Promise<Document> | Document;
  close?(): Promise<void>;
}

/** The tests that every document passes, wherever its owner is. */
export function documentSuite(where: string, start: () => Promise<Documents> | Documents): void {
  describe(`A document ${where}`, () => {
    let documents: Documents;
    let count = 0;
    beforeAll(async () => void (documents = await start()));
    afterAll(() => documents.close?.());

    /** Two handles of a new document with these nodes below its root. */
    async function two(...children: readonly NewNode[]): Promise<[Document, Document]> {
      count += 1;
      const handles = [await documents.open(`d${count}`), await documents.open(`d${count}`)] as const;
      await handles[0].update((change) => children.forEach((child) => void change.insert(change.root, child)));
      return [...handles];
    }
    const names = (nodes: readonly { readonly name: string }[]) => nodes.map(({ name }) => name);
    const failure = (promise: Promise<unknown>) =>
      promise.then(
        () => expect.fail('it succeeded'),
        (error: unknown) => error,
      );

    describe('queries', () => {
      const tree: NewNode[] = [
        {
          name: 'machines',
          children: [
            { name: 'a', type: 'machine', fields: { address: '10.0.0.1', disks: 2 } },
            {
              name: 'b/c.d 100%',
              type: 'machine.virtual',
              fields: { address: '10.0.0.2' },
              children: [{ name: 'a', type: 'disk', children: [{ name: 'deep', type: 'disk.partition' }] }],
            },
          ],
        },
        { name: 'a', type: 'other' },
      ];

      it.each([
        ['/machines/a', ['a']],
        ['/machines/b%2Fc%2Ed%20100%25', ['b/c.d 100%']],
        ['/machines/*', ['a', 'b/c.d 100%']],
        ['/machines/[@machine]', ['a', 'b/c.d 100%']],
        ['//[@machine.virtual]', ['b/c.d 100%']],
        ['//a', ['a', 'a', 'a']],
        ['//machines//a', ['a', 'a']],
        // Both ways to the node lead there once.
        ['//[@machine]//[@disk]', ['a', 'deep']],
        ['//*//deep', ['deep']],
        ['/machines//[@disk ?2]', ['a']],
        ['//[@disk #1]', ['a']],
        ['//[#3]', ['volatile', 'machines', 'a']],
        ['/nothing//a', []],
      ])('finds the nodes of %s', async (path, expected) => {
        const [document] = await two(...tree);
        expect(names(await document.find(path))).toEqual(expected);
      });

      it.each(['machines', '/machines/', '/a[b]', '/a[#0]', '//'])('rejects the path %s', async (path) => {
        const [document] = await two();
        expect(await failure(document.find(path))).toMatchObject({ code: 'bad_options' });
      });

      it('filters children and descendants by name, type, depth and count', async () => {
        const [document] = await two(...tree);
        const machines = await document.one('/machines');
        expect(names(await document.children(machines))).toEqual(['a', 'b/c.d 100%']);
        expect(names(await document.children(machines, { name: 'a' }))).toEqual(['a']);
        expect(names(await document.children(machines, { type: 'machine.virtual' }))).toEqual(['b/c.d 100%']);
        expect(names(await document.descendants(machines))).toEqual(['a', 'b/c.d 100%', 'a', 'deep']);
        expect(names(await document.descendants(machines, { depth: 2 }))).toEqual(['a', 'b/c.d 100%', 'a']);
        expect(names(await document.descendants(machines, { name: 'a', count: 1 }))).toEqual(['a']);
        expect(await failure(document.descendants(machines, { depth: 0 }))).toMatchObject({ code: 'bad_options' });
        expect(await failure(document.children('nobody'))).toMatchObject({ code: 'not_found' });
      });

      it('reads pages that together have each node once, at any depth', async () => {
        const [document] = await two(...tree);
        for (const depth of [1, 2, 3, undefined]) {
          const all = await document.descendants(document.root, { depth });
          const read = [];
          for (let page = await document.descendants(document.root, { depth, count: 2 }); page.length > 0;) {
            read.push(...page);
            page = await document.descendants(document.root, { depth, count: 2, after: page.at(-1)?.id });
          }
          expect(read).toEqual(all);
        }
      });

      it('says which path has no node or several', async () => {
        const [document] = await two(...tree);
        expect(await failure(document.one('/b'))).toMatchObject({ code: 'not_found', detail: '/b' });
        expect(await failure(document.one('//a'))).toMatchObject({ code: 'ambiguous', detail: '//a has 3 nodes' });
      });

      it('puts values in the place of paths in a text', async () => {
        const [document] = await two(...tree);
        expect(await document.values('/machines/*.address')).toEqual(['10.0.0.1', '10.0.0.2']);
        expect(await document.substitute('ping %{/machines/a.address} 50%')).toBe('ping 10.0.0.1 50%');
        const options = { separator: ', ', quote: true };
        expect(await document.substitute('%{//[@machine].name}', options)).toBe('"a", "b/c.d 100%"');
        expect(await failure(document.substitute('%{/a}'))).toMatchObject({ code: 'bad_options' });
      });

      it('refuses a text with a path that has no value', async () => {
        const [document] = await two(...tree);
        expect(await document.values('/a.foldr')).toEqual([]);
        const detail = '%{/a.foldr} has no value';
        expect(await failure(document.substitute('./%{/a.foldr}'))).toMatchObject({ code: 'not_found', detail });
        expect(await document.substitute('%{//deep.type} %{//machines.name} %{//a.name} %{')).toBe(
          'disk.partition machines a a a %{',
        );
      });

      it('leaves out an optional value, and names that option otherwise', async () => {
        const [document] = await two(...tree);
        expect(await document.substitute('ls %{/a.flags}', { optional: true })).toBe('ls ');
        await expect(document.substitute('%{/a.flags}')).rejects.toThrow('optional: true');
      });

      it('finds a node by the path of a field that it has', async () => {
        const [document] = await two(...tree);
        expect(await document.find('/machines/a.address')).toMatchObject([{ name: 'a' }]);
        for (const path of ['/machines/a.bak', '/.env']) expect(await document.find(path)).toEqual([]);
      });

      it('gives a transaction nodes that can be cloned, which reads their fields', async () => {
        const [document] = await two(...tree);
        const change = document.begin();
        const node = await change.one('/machines/a');
        expect(structuredClone([node])).toStrictEqual([await document.get(node)]);
        change.set(change.root, { seen: true });
        await document.update((other) => other.set(node.id, { added: 1 }));
        expect(await failure(change.commit())).toMatchObject({ code: 'conflict' });
      });

      it.each(['app.bak', 'db.example.org', '100% done', '.env', 'a [1].pdf', 'für'])(
        'takes %s as a name',
        async (name) => {
          const [document] = await two({ name: 'files', children: [{ name: 'app' }] });
          const path = `/files/${name}`;
          const scope = { reads: [], writes: [path] };
          await document.update(async (change) => change.set(await change.ensure(path), { size: 1 }), scope);
          const node = await document.begin({ reads: [path] }).one(path);
          expect(node.name).toBe(name);
          expect(await document.find(await document.pathOf(node))).toEqual([node]);
          expect(await document.substitute(`%{${path}.size}`)).toBe('1');
        },
      );

      it('lists all children unless a count is given', async () => {
        const [document] = await two({ name: 'many', children: Array.from({ length: 1_001 }, () => ({})) });
        const all = await document.children(await document.one('/many'));
        expect(all).toHaveLength(1_001);
        expect(await document.one(await document.pathOf(all[7] ?? ''))).toEqual(all[7]);
      });

      it.each(['constructor', '__proto__'])('has a field %s like any other', async (field) => {
        const [one, other] = await two({ name: 'a', fields: { [field]: 'first' } }, { name: 'b' });
        expect(await one.values(`/*.${field}`)).toEqual(['first']);
        const late = one.begin();
        const node = await late.one('/a');
        expect(Object.entries(node.fields)).toEqual([[field, 'first']]);
        await other.update((change) => change.set(node.id, { [field]: 'second' }));
        late.set(node.id, { [field]: 'third' });
        expect(await failure(late.commit())).toMatchObject({ conflicts: [{ field, theirs: 'second' }] });
        expect(Object.entries((await one.export('/a')).fields ?? {})).toEqual([[field, 'second']]);
      });

      it('gives the path of a node, with which it is found again', async () => {
        const [document] = await two(...tree);
        const [node] = await document.find('//[@machine.virtual]');
        const path = await document.pathOf(node?.id ?? '');
        expect(path).toBe('/machines/b%2Fc%2Ed%20100%25');
        expect(await document.one(path)).toEqual(node);
      });
    });

    describe('transactions', () => {
      it('show their changes to themselves, and to others after the commit', async () => {
        const [one, other] = await two({ name: 'a' });
        const change = one.begin();
        const id = change.insert(await change.one('/a'), { name: 'b', fields: { n: 1 } });
        expect(names(await change.find('/a/b'))).toEqual(['b']);
        change.set(id, { n: 2, text: 'x' });
        expect(await change.values('/a/b.n')).toEqual([2]);
        expect(await other.find('/a/b')).toEqual([]);
        const revision = await change.commit();
        expect(await other.get(id)).toMatchObject({ id, revision, fields: { n: 2, text: 'x' } });
        expect(await change.commit()).toBe(revision);
      });

      it('see the document as it was at their first question', async () => {
        const [one, other] = await two({ name: 'a', fields: { n: 1 } });
        const change = one.begin();
        expect(await change.values('/a.n')).toEqual([1]);
        await other.update(async (later) => later.set(await later.one('/a'), { n: 2 }));
        expect(await change.values('/a.n')).toEqual([1]);
        await change.abort();
        expect(await one.values('/a.n')).toEqual([2]);
      });

      it('merge changes of different fields, and name the field and both values of a conflict', async () => {
        const [one, other] = await two({ name: 'a', fields: { n: 1, m: 1 } });
        const [mine, theirs, third] = [one.begin(), other.begin(), other.begin()];
        const id = (await mine.one('/a')).id;
        await Promise.all([theirs.get(id), third.get(id)]);
        mine.set(id, { n: 2 });
        theirs.set(id, { m: 3 });
        third.set(id, { n: 4 });
        await mine.commit();
        await theirs.commit();
        expect(await failure(third.commit())).toMatchObject({
          code: 'conflict',
          conflicts: [{ path: '/a', id, field: 'n', mine: 4, theirs: 2 }],
        });
        expect((await one.get(id))?.fields).toEqual({ n: 2, m: 3 });
      });

      it.each<[string, (change: Transaction) => Promise<unknown>]>([
        ['a value', (change) => change.values('/a.n')],
        ['a field of a node', async (change) => (await change.one('/a')).fields['n']],
        ['a field that is missing', async (change) => (await change.one('/a')).fields['lock']],
        ['a list', async (change) => change.children(await change.one('/a'))],
        ['a path without a node', (change) => change.find('/a/b')],
        ['a text that failed', (change) => failure(change.substitute('%{/a.lock}'))],
      ])('conflict if they have read %s that another one changes', async (_, read) => {
        const [one, other] = await two({ name: 'a', fields: { n: 1 } });
        const mine = one.begin();
        await read(mine);
        mine.insert(mine.root, { name: 'result' });
        await other.update(async (change) => {
          change.set(await change.ensure('/a'), { n: 2, lock: true });
          await change.ensure('/a/b');
        });
        expect(await failure(mine.commit())).toMatchObject({ code: 'conflict', conflicts: [{}] });
      });

      it('do not conflict if they read one field, write others, and ensure paths side by side', async () => {
        const fields = { version: new Map([['at', new Date(0)]]), bytes: new Uint8Array(2) };
        const [one] = await two({ name: 'release', fields });
        const changes = [one.begin(), one.begin(), one.begin()];
        for (const [at, change] of changes.entries()) {
          const release = await change.one('/release');
          change.set(release, { [`m${at}`]: [release.fields['version'], release.fields['bytes']] });
          await Promise.all([change.ensure(`/machines/m${at}/a`), change.ensure(`/machines/m${at}/b`)]);
        }
        for (const change of changes) await change.commit();
        expect(await one.find('/machines/*/*')).toHaveLength(6);
      });

      it('ensure a path again after its node was renamed or moved', async () => {
        const [one] = await two({ name: 'old' });
        for (const n of [1, 2, 3])
          await one.update(async (change) => {
            change.rename(await change.ensure('/current'), `v${n}`);
            change.move(await change.ensure('/current'), await change.one('/old'));
            change.set(await change.ensure('/current'), { n });
          });
        expect([await one.values('/*.n'), (await one.find('/old/*')).length]).toEqual([[1, 2, 3], 3]);
      });

      it('keep values as they were when they were given', async () => {
        const [one] = await two();
        const fields = { ports: [1], bytes: Buffer.from([1]) };
        await one.update((change) => {
          change.set(change.insert(change.root, { name: 'a', fields }, { before: change.volatile }), {
            too: fields.ports,
          });
          fields.ports.push(2);
          fields.bytes.fill(2);
        });
        expect((await one.one('/a')).fields).toMatchObject({ ports: [1], too: [1], bytes: { 0: 1 } });
      });

      it('import ordinary JSON with its values', async () => {
        const shop = { name: 'shop', tags: ['a'], database: { name: 'prod' }, machines: [{ name: 'web', port: 80 }] };
        const [one] = await two(shop, { name: 2024 as never });
        expect(await one.find('/2024')).toHaveLength(1);
        expect(await one.substitute('%{/shop.tags} %{/shop/database.name} %{/shop/machines/web.port}')).toBe(
          'a prod 80',
        );
      });

      it('merge equal changes, and detect a change since a node was read', async () => {
        const [one, other] = await two({ name: 'a', fields: { n: [1] } });
        const read = await one.one('/a');
        await other.update((change) => change.set(read, { n: [2] }));
        await one.begin().commit();
        const same = one.begin();
        same.set(read.id, { n: [2] });
        await same.commit();
        const stale = one.begin();
        stale.set(read, { n: [3] });
        expect(await failure(stale.commit())).toMatchObject({ code: 'conflict' });
      });

      it('conflict if one removes what the other changes, or inserts below it', async () => {
        const [one, other] = await two({ name: 'a', children: [{ name: 'b' }] });
        for (const work of ['change', 'insert'] as const) {
          const [remover, worker] = [one.begin(), other.begin()];
          const a = await remover.one('/a');
          const b = await worker.one('/a/b');
          remover.remove(a);
          if (work === 'change') worker.set(b, { n: 1 });
          else worker.insert(b, { name: 'c' });
          await worker.commit();
          expect(await failure(remover.commit())).toMatchObject({ code: 'conflict', conflicts: [{ field: '@node' }] });
        }
        const [remover, worker] = [one.begin(), other.begin()];
        const [a, b] = [await remover.one('/a'), await worker.one('/a/b')];
        remover.remove(a);
        worker.insert(b, { name: 'late' });
        await remover.commit();
        expect(await failure(worker.commit())).toMatchObject({ code: 'conflict' });
        expect(await one.find('//late')).toEqual([]);
      });

      it('never put a node below itself, nor below two parents', async () => {
        const [one, other] = await two({ name: 'a' }, { name: 'b' }, { name: 'c' });
        const [first, second] = [one.begin(), other.begin()];
        const [a, b, c] = (await first.children()).filter(({ name }) => name !== 'volatile').map(({ id }) => id);
        await second.get(a ?? '');
        first.move(a ?? '', b ?? '');
        second.move(b ?? '', a ?? '');
        await first.commit();
        expect(await failure(second.commit())).toMatchObject({ code: 'conflict', conflicts: [{ field: '@place' }] });
        const itself = one.begin();
        itself.move(b ?? '', a ?? '');
        expect(await failure(itself.commit())).toMatchObject({ code: 'bad_options' });
        await one.update((change) => change.move(a ?? '', c ?? ''));
        expect(await one.find('//a').then((found) => found.map(({ parent }) => parent))).toEqual([c]);
      });

      it('insert all or nothing', async () => {
        const [one] = await two();
        const change = one.begin();
        change.insert(change.root, { name: 'good' });
        change.insert('nobody', { name: 'bad' });
        expect(await failure(change.commit())).toMatchObject({ code: 'not_found' });
        expect(await one.find('/good')).toEqual([]);
      });

      it('create a path once, also if two do it at the same time', async () => {
        const [one, other] = await two();
        const both = [one.begin(), other.begin()] as const;
        const ids = await Promise.all(both.map((change) => change.ensure('/machines/a', 'machine')));
        for (const [at, change] of both.entries()) change.set(ids[at] ?? '', { [`field${at}`]: at });
        for (const change of both) await change.commit();
        expect(await one.find('//[@machine]')).toMatchObject([{ fields: { field0: 0, field1: 1 } }]);
      });

      it('stay within the paths that were declared', async () => {
        const [one] = await two({ name: 'a', children: [{ name: 'x' }] }, { name: 'b', children: [{ name: 'x' }] });
        const scope = { reads: ['/a'], writes: ['/*/x'] };
        const change = one.begin(scope);
        change.set(await change.one('/a/x'), { n: 1 });
        await change.commit();
        expect(await failure(one.begin({ reads: ['/a'] }).one('/b'))).toMatchObject({ code: 'not_declared' });
        await one.update((alone) => alone.ensure('/way/to/x'), { reads: [], writes: ['/way/to/x'] });
        const wrong = one.begin(scope);
        wrong.set(await one.one('/a'), { n: 1 });
        expect(await failure(wrong.commit())).toMatchObject({
          code: 'not_declared',
          detail: 'it wrote /a; declared are /*/x',
        });
      });

      it('reject names and types that no path can have', async () => {
        const [one] = await two();
        const change = one.begin();
        expect(() => change.insert(change.root, { name: 'a\nb' })).toThrow(/control characters/);
        expect(() => change.insert(change.root, { type: 'a..b' })).toThrow(/words with dots/);
        expect(() => change.insert(change.root, {}, { before: 'a', after: 'b' })).toThrow(/cannot be combined/);
      });
    });

    it('counts correctly if many change one field at the same time', async () => {
      const [one, other] = await two({ name: 'counter', fields: { value: 0 } });
      const increase = (document: Document) =>
        document.update(
          async (change) => {
            const counter = await change.one('/counter');
            change.set(counter, { value: Number(counter.fields['value']) + 1 });
          },
          { attempts: 100 },
        );
      await Promise.all(Array.from({ length: 20 }, (_, n) => increase(n % 2 === 0 ? one : other)));
      expect(await one.values('/counter.value')).toEqual([20]);
    });

    it('tells watchers what was inserted, changed and removed', async () => {
      const [one, other] = await two({ name: 'a' });
      const end = new AbortController();
      const seen: DocumentChange[] = [];
      const watching = (async () => {
        for await (const change of one.watch({ after: 1, signal: end.signal })) {
          seen.push(change);
          if (change.changes.some(({ is }) => is === 'removed')) return;
        }
      })();
      const id = await other.update((change) => change.insert(change.root, { name: 'b' }));
      await expect.poll(() => seen.length).toBe(1);
      await other.update((change) => change.set(id, { n: 1 }));
      await expect.poll(() => seen.length).toBe(2);
      await other.update((change) => change.remove(id));
      await watching;
      end.abort();
      expect(seen.flatMap(({ changes }) => changes.map(({ is, path }) => `${is} ${path}`))).toEqual([
        'inserted /b',
        'changed /b',
        'removed /b',
      ]);
    });

    it.each([{}, { owner: 'me' }])(
      'has the same paths after a trip of its whole export, with %o at its root',
      async (fields) => {
        const [old] = await two({ name: 'a' }, { name: 'b' });
        await old.update((change) => change.set(change.root, fields));
        const [copy] = await two(await old.export());
        expect(names(await copy.children())).toEqual(['volatile', 'a', 'b']);
        expect((await copy.one('/')).fields).toEqual(fields);
      },
    );

    it('exports a tree that can be inserted again', async () => {
      const tree = {
        name: 'a',
        type: 't',
        fields: { n: 1 },
        children: [{ name: 'b', children: [] }, { children: [] }],
      };
      const [one, other] = await two(tree);
      await one.update((change) => void change.insert(change.volatile, { name: 'scratch' }));
      expect(await other.export()).toEqual({ children: [tree] });
      await one.update((change) => void change.insert(change.root, { name: 'copy', children: [tree] }));
      expect(await one.export(await one.one('/copy/a'))).toEqual(tree);
    });
  });
}
