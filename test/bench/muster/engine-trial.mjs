// @ts-check
/** @typedef {import('@muster/workflow').Document} Document */
/** @typedef {import('@muster/workflow').NewNode} NewNode */

/** 26 nodes: five groups of four below one node. @param {number} test @returns {NewNode} */
function tree(test) {
  const groups = Array.from({ length: 5 }, (_, group) => ({
    name: `group-${group}`,
    type: group % 2 === 0 ? 'group' : 'group.odd',
    children: Array.from({ length: 4 }, (_, leaf) => ({ name: `leaf-${leaf}`, type: 'leaf', fields: { group, leaf } })),
  }));
  return { name: `test-${test}`, children: groups };
}

/** Each kind of question with the number of nodes in its answer. @type {readonly (readonly [(document: Document, top: string, path: string) => Promise<readonly unknown[]>, number])[]} */
const questions = [
  [(document, top) => document.children(top), 5],
  [(document, top) => document.children(top, { name: 'group-3' }), 1],
  [(document, top) => document.children(top, { type: 'group.odd' }), 2],
  [(document, top) => document.children(top, { type: 'group', count: 2 }), 2],
  [(document, top) => document.children(top, { name: 'nobody' }), 0],
  [(document, top) => document.descendants(top), 25],
  [(document, top) => document.descendants(top, { type: 'leaf' }), 20],
  [(document, top) => document.descendants(top, { name: 'leaf-1' }), 5],
  [(document, top) => document.descendants(top, { depth: 1 }), 5],
  [(document, top) => document.descendants(top, { type: 'leaf', count: 7 }), 7],
  [(document, _top, path) => document.find(`${path}/group-2/leaf-3`), 1],
  [(document, _top, path) => document.find(`${path}//leaf-0`), 5],
  [(document, _top, path) => document.find(`${path}//[@group]`), 5],
  [(document, _top, path) => document.values(`${path}/group-1/*.leaf`), 4],
];

/** The trial of the discussion: 42 small tests, each of which builds its tree and looks something up in it. @param {Document} document */
export async function trial(document) {
  const began = performance.now();
  for (let test = 0; test < 42; test += 1) {
    const top = await document.update((change) => change.insert(change.root, tree(test)));
    const [ask, expected] = questions[test % questions.length] ?? [];
    const found = await ask?.(document, top, `/test-${test}`);
    if (found?.length !== expected) throw new Error(`Test ${test} has found ${found?.length} nodes, not ${expected}.`);
  }
  const took = performance.now() - began;
  for (const node of await document.children()) {
    if (node.name.startsWith('test-')) await document.update((change) => change.remove(node));
  }
  return took;
}
