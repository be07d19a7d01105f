// Which folders of a package may import which others: a configuration for oxlint, which `npm run lint` runs after the main one.
// Types may come from anywhere, since they cost nothing at run time, and the linter rejects cycles between modules.

/** Each folder, and those that it may import besides itself. Lowest first: none may import one that follows. */
const mayImport = {
  coordinator: {
    failpoint: [],
    limits: [],
    cover: [],
    explain: [],
    metrics: [],
    children: [],
    progress: ['cover'],
    placement: ['cover'],
    session: ['placement'],
    guardian: ['session'],
    members: ['guardian', 'limits', 'placement', 'session'],
    request: ['cover', 'explain', 'limits', 'placement', 'session'],
    operations: ['request'],
    actor: ['placement', 'request'],
    api: [
      'actor',
      'children',
      'guardian',
      'limits',
      'members',
      'metrics',
      'operations',
      'placement',
      'request',
      'session',
    ],
    operator: ['api', 'members', 'session'],
  },
  worker: {
    addon: [],
    init: [],
    imprint: [],
    log: [],
    nested: [],
    reaper: [],
    supervisor: [],
    wire: [],
    watchdog: ['reaper'],
    actor: ['log', 'supervisor', 'wire'],
    job: ['actor'],
    executor: ['actor', 'addon', 'imprint', 'job', 'nested', 'reaper', 'watchdog', 'wire'],
    pool: ['addon', 'executor', 'imprint', 'job', 'log', 'reaper', 'wire'],
    inline: ['executor', 'job', 'pool', 'wire'],
    node: ['actor', 'executor', 'inline', 'job', 'log', 'nested', 'pool', 'reaper', 'supervisor', 'wire'],
    bin: ['init', 'job', 'log', 'node', 'pool'],
  },
};

function restriction(files, regex, message) {
  const patterns = [{ regex, allowTypeImports: true, message }];
  return { files, rules: { 'eslint/no-restricted-imports': ['error', { patterns }] } };
}

function restrictionsOf(name, folders) {
  const src = `**/packages/${name}/src`;
  const unknown = restriction([`${src}/*/**`], String.raw`^\.\./`, 'Add this folder to scripts/folders.lint.mjs.');
  const known = Object.entries(folders).map(([folder, allowed]) => {
    const others = Object.keys(folders).filter((other) => other !== folder && !allowed.includes(other));
    const text = `${folder} may import ${allowed.join(', ') || 'no other folder'} (scripts/folders.lint.mjs).`;
    return restriction([`${src}/${folder}/**`], String.raw`^(\.\./)+(${others.join('|')})/`, text);
  });
  return [unknown, ...known];
}

export default {
  plugins: ['typescript'],
  categories: { correctness: 'off' },
  overrides: [
    ...Object.entries(mayImport).flatMap(([name, folders]) => restrictionsOf(name, folders)),
    { files: ['**/*.test.ts', '**/*.test-d.ts', '**/testing/**'], rules: { 'eslint/no-restricted-imports': 'off' } },
  ],
};
