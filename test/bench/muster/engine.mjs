// @ts-check
import { Document, Engine } from '@muster/workflow';
import { repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';
import { trial } from './engine-trial.mjs';

export { serve } from './node.mjs';

/** Children of one node in the documents that are read. */
const width = 100;

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  const local = new Document();
  /** @type {Map<number, { document: Document, ids: string[], parents: string[] }>} */
  const trees = new Map();
  let runs = 0;

  /** A document with so many nodes. @param {number} size */
  async function treeOf(size) {
    const known = trees.get(size);
    if (known !== undefined) return known;
    const { document } = new Engine(cluster, { run: `tree-${size}` });
    /** @type {[string[], string[]]} */
    const [ids, parents] = [[], []];
    while (ids.length + parents.length < size) {
      await document.update((change) => {
        for (let n = 0; n < 10; n += 1) {
          const parent = change.insert(change.root, { name: `group-${parents.length}` });
          parents.push(parent);
          for (let leaf = 1; leaf < width; leaf += 1)
            ids.push(change.insert(parent, { name: `leaf-${leaf}`, fields: { leaf } }));
        }
      });
    }
    const made = { document, ids, parents };
    trees.set(size, made);
    return made;
  }

  /** @type {Record<string, (order: { size: number, ms: number, steps: number }) => Promise<Record<string, number>>>} */
  const measures = {
    async read({ size, ms }) {
      const { document, ids } = await treeOf(size);
      let at = 0;
      return repeat(ms, 1, async () => {
        at = (at + 7_919) % ids.length;
        if ((await document.get(ids[at] ?? '')) === undefined) throw new Error('There is no such node.');
      });
    },
    async page({ size, ms }) {
      const { document, parents } = await treeOf(size);
      let at = 0;
      return repeat(ms, 1, async () => {
        at = (at + 7) % parents.length;
        const page = await document.children(parents[at], { count: 100 });
        if (page.length !== width - 1) throw new Error(`A page has ${page.length} nodes.`);
      });
    },
    async message({ ms }) {
      const actor = cluster.actor('plain', 'one');
      return repeat(ms, 1, () => actor.call('add', 1));
    },
    trial: async () => ({ took: await trial(new Engine(cluster, { run: 'trial' }).document) }),
    here: async () => ({ took: await trial(local) }),
    async run({ steps }) {
      runs += 1;
      const engine = new Engine(cluster, { run: `run-${runs}` });
      const id = await engine.document.update((change) => change.ensure('/steps'));
      for (let n = 0; n < steps; n += 1) engine.register(`step-${n}`, { job: 'step', args: { id, n } });
      const began = performance.now();
      await engine.execute().done;
      return { took: performance.now() - began, count: steps };
    },
    async calls({ steps }) {
      const began = performance.now();
      for (let n = 0; n < steps; n += 1) await cluster.call('append', { n });
      return { took: performance.now() - began, count: steps };
    },
  };
  return {
    verbs: {
      measure: (/** @type {{ kind: string, size: number, ms: number, steps: number }} */ order) =>
        measures[order.kind]?.(order),
    },
    close: () => cluster.close(),
  };
}
