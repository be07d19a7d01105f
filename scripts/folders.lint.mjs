// Which packages, and which folders of a package, may import which others: a configuration for oxlint, which `npm run lint` runs after the main one.
// Imports of types count too; `type x` allows only those. Files directly in `src`, tests and `testing` are outside the table of folders.

/** Each package, and those that it may import besides `base`. Lowest first. Its tests may import all that come before it. */
const packages = {
  base: [],
  rigs: [],
  'own-actor': [],
  backends: [],
  rexi: [],
  metrics: [],
  store: ['backends', 'rexi', 'metrics'],
  log: ['backends', 'metrics'],
  stream: ['backends', 'rexi', 'metrics', 'store'],
  queue: ['own-actor', 'backends', 'rexi', 'metrics', 'store'],
  worker: ['backends', 'rexi', 'metrics', 'store', 'log', 'queue'],
  batch: ['own-actor', 'rexi', 'metrics', 'store', 'worker/jobs'],
  coordinator: ['rexi', 'metrics', 'store', 'queue'],
  engine: ['own-actor', 'rexi', 'metrics', 'worker/jobs', 'coordinator'],
  dashboard: ['rexi', 'store', 'stream', 'queue', 'batch', 'coordinator', 'engine'],
  testkit: ['backends', 'rexi', 'store', 'log', 'stream', 'queue', 'worker', 'batch', 'coordinator', 'engine'],
  muster: [
    'backends',
    'rexi',
    'store',
    'log',
    'stream',
    'queue',
    'worker',
    'batch',
    'coordinator',
    'engine',
    'dashboard',
    'testkit',
  ],
};

/** Each folder, and those that it may import besides itself. Lowest first: add no import of a folder that follows. */
const mayImport = {
  backends: {
    lmdb: [],
    redis: [],
    nats: [],
    postgres: [],
  },
  base: {
    os: [],
    files: ['os'],
  },
  batch: {
    arrow: ['columns'],
    catalog: ['columns'], // upward: columns
    columns: ['catalog'],
    storage: ['catalog', 'columns'],
    samplers: ['catalog', 'columns', 'storage'],
  },
  coordinator: {
    failpoint: [],
    cover: [],
    explain: [],
    limits: [],
    contract: ['explain'],
    metrics: ['contract', 'explain'],
    progress: ['contract', 'cover'],
    guardian: ['limits'],
    session: ['guardian', 'limits'],
    placement: ['contract', 'cover', 'session'],
    members: ['placement', 'session'],
    hub: ['contract', 'explain', 'guardian', 'limits', 'members', 'metrics', 'placement', 'session'],
    request: ['contract', 'cover', 'explain', 'hub', 'limits', 'members', 'placement', 'session'],
    operations: ['contract', 'explain', 'hub', 'limits', 'placement', 'request', 'session'],
    move: ['hub', 'operations', 'placement'],
    actor: ['contract', 'placement', 'request'],
    children: ['contract', 'explain', 'type hub', 'request', 'session'],
    api: [
      'actor',
      'children',
      'contract',
      'explain',
      'guardian',
      'hub',
      'members',
      'move',
      'operations',
      'placement',
      'request',
    ],
    operator: ['children', 'hub', 'limits', 'members', 'session'],
  },
  dashboard: {
    wire: [],
    service: ['wire'],
    watch: ['wire'],
    http: ['service', 'watch', 'wire'],
    login: ['http'],
  },
  engine: {
    code: [],
    document: [],
    plan: ['document'],
    run: ['code', 'document', 'plan'],
  },
  log: {
    backend: [],
    stores: ['backend'],
  },
  metrics: {
    server: [],
  },
  muster: {
    http: [],
    reduce: [],
    sql: [],
    runner: [],
    managed: ['runner'],
    local: ['managed'],
    plugin: ['managed'],
    start: ['managed', 'plugin'],
    cli: ['managed', 'sql'],
    bin: ['cli'],
  },
  queue: {
    state: [],
    inbox: ['state'],
    client: ['inbox'],
    actor: ['inbox', 'state'],
    runner: [],
  },
  rexi: {
    failpoint: [],
    handshake: [],
    value: [],
    parts: ['value'],
    query: ['type value'],
    message: ['value'],
    nested: ['value'],
    channel: ['message'],
    'reverse-dial': ['handshake', 'transport'], // upward: transport
    transport: ['handshake', 'type message', 'reverse-dial'],
  },
  store: {
    backend: [],
    objects: [],
    serial: [],
    lazy: ['serial'],
    server: ['backend', 'objects'],
    owned: ['server'],
    connectors: ['backend', 'objects', 'server'],
    bin: ['backend', 'connectors', 'server'],
  },
  stream: {
    memory: [],
    nats: [],
    producer: [],
    redis: [],
    server: [],
    consumer: ['producer'],
    dispatch: ['consumer'],
    topics: ['consumer', 'nats', 'redis'],
  },
  testkit: {
    network: ['type simulation'], // upward: simulation
    history: [],
    scenario: ['history', 'type machines', 'type simulation'], // upward: simulation, machines
    simulation: ['faults', 'history', 'machines', 'network', 'scenario'], // upward: machines, faults
    machines: ['history', 'network', 'simulation'],
    faults: ['history', 'machines', 'network', 'simulation'],
    planted: ['machines'],
    checker: ['history', 'scenario', 'simulation'],
    seeds: ['checker', 'faults', 'planted'],
    variants: ['checker', 'faults', 'machines', 'planted'],
    chaos: ['checker', 'history', 'type scenario', 'simulation'],
    differ: ['chaos', 'simulation'],
    bin: ['chaos', 'differ', 'faults', 'planted', 'seeds', 'variants'],
  },
  worker: {
    imprint: [],
    log: [],
    nested: [],
    supervisor: [],
    wire: [],
    reaper: ['supervisor'],
    native: ['reaper'],
    watchdog: ['native', 'reaper'],
    contract: ['type reaper', 'type supervisor', 'wire'],
    job: ['contract', 'type imprint', 'wire'],
    executor: ['contract', 'imprint', 'job', 'native', 'nested', 'reaper', 'watchdog', 'wire'],
    pool: ['contract', 'executor', 'imprint', 'job', 'log', 'native', 'reaper', 'wire'],
    inline: ['contract', 'executor', 'imprint', 'job', 'pool', 'wire'],
    node: ['contract', 'executor', 'inline', 'job', 'log', 'nested', 'pool', 'reaper', 'supervisor', 'wire'],
    // The core ends here.
    actor: ['contract', 'executor', 'job', 'log', 'node', 'supervisor', 'wire'],
    queue: ['actor', 'contract', 'log', 'nested', 'node', 'supervisor'],
    start: [
      'actor',
      'contract',
      'executor',
      'job',
      'log',
      'native',
      'node',
      'pool',
      'queue',
      'reaper',
      'supervisor',
      'watchdog',
      'wire',
    ],
    bin: ['contract', 'job', 'log', 'native', 'node', 'pool', 'reaper', 'start'],
  },
};

/** Packages that only these folders of a package may import. */
const reserved = {
  worker: { backends: ['actor'], log: ['actor', 'start'], queue: ['queue'] },
};

/** Folders without the forms of plain.lint.mjs, and without long functions. Add each new folder. */
const plain = ['muster/src/{managed,start,local,plugin}'];

/** Nodes are started in one place, so that their defaults, logs and ends cannot drift apart. */
const startOfNodes = {
  regex: String.raw`/(start-node|node-process)\.ts$`,
  message: 'Start nodes through muster/src/managed.',
};
const mayStartNodes = ['managed', 'local'];

function restriction(files, ...patterns) {
  return { files: [files], rules: { 'eslint/no-restricted-imports': ['error', { patterns }] } };
}

/** Patterns that let a package import only these others, and only by their names. */
function onlyPackages(name, allowed) {
  const exceptions = [name, ...allowed].flatMap((other) => [`!@muster/${other}`, `!@muster/${other}/*`]);
  return [
    {
      group: ['@muster/**', ...(name === 'muster' ? [] : ['muster', 'muster/**']), ...exceptions],
      message: `Here, ${name} may import ${allowed.join(', ')} (scripts/folders.lint.mjs).`,
    },
    { regex: String.raw`^(\.\./)+[a-z-]+/(src|test|dist)/`, message: 'Import another package by its name.' },
  ];
}

const unlisted = { regex: String.raw`^\.\./`, message: 'Add this folder to scripts/folders.lint.mjs.' };

/** Of the restrictions that match a file, only the last one counts. */
function restrictionsOf(name, at, names) {
  const [root, folders] = [`**/packages/${name}`, mayImport[name] ?? {}];
  const ofProduct = onlyPackages(name, ['base', ...packages[name]]);
  const ofTests = onlyPackages(name, names.slice(0, at));
  const ofFolders = Object.entries(folders).map(([folder, allowed]) => {
    const message = `${folder} may import ${allowed.join(', ') || 'no other folder'} (scripts/folders.lint.mjs).`;
    const others = Object.keys(folders).filter((other) => other !== folder && !allowed.includes(other));
    const patterns = others.map((other) => ({
      regex: String.raw`^(\.\./)+${other}/`,
      allowTypeImports: allowed.includes(`type ${other}`),
      message,
    }));
    if (name === 'muster' && !mayStartNodes.includes(folder)) patterns.push(startOfNodes);
    const open = packages[name].filter((other) => reserved[name]?.[other]?.includes(folder) ?? true);
    return restriction(`${root}/src/${folder}/**`, ...onlyPackages(name, ['base', ...open]), ...patterns);
  });
  const tests = ['**/*.{test,test-d,long}.ts', 'src/testing/**', 'test/**'];
  return [
    restriction(`${root}/src/*`, ...ofProduct),
    restriction(`${root}/src/*/**`, ...ofProduct, unlisted),
    ...ofFolders,
    ...tests.map((files) => restriction(`${root}/${files}`, ...ofTests)),
  ];
}

export default {
  plugins: ['typescript'],
  categories: { correctness: 'off' },
  jsPlugins: ['./plain.lint.mjs'],
  overrides: [
    ...Object.keys(packages).flatMap(restrictionsOf),
    {
      files: plain.map((folder) => `**/packages/${folder}/**`),
      rules: { 'plain/forms': 'error', 'eslint/max-lines-per-function': ['error', { max: 40 }] },
    },
    { files: ['**/*.test.ts'], rules: { 'eslint/max-lines-per-function': 'off' } },
  ],
};
