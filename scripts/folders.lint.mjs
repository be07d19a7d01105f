// Which parts, and which folders of a part, may import which others: a configuration for oxlint, which `npm run lint` runs after the main one.
// Imports of types count too; `type x` allows only those. Files directly in `src` are outside the table of folders. Tests may import anything.

/** The layers, lowest first. A part may import only those of lower layers. */
const layers = [
  ['libs/base'],
  ['libs/backends', 'libs/metrics'],
  ['libs/log'],
  ['packages/rexi'],
  ['packages/store'],
  ['packages/coordinator', 'packages/worker'],
  ['features/actor'],
  ['features/pipeline', 'features/queue', 'features/sql', 'features/stream', 'features/workflow'],
  ['packages/muster'],
  ['tools/dashboard', 'tools/plugins', 'tools/testkit'],
  // Only tests import the rigs.
  ['tools/cli', 'libs/rigs'],
];

/** Each folder, and those that it may import besides itself. Lowest first: add no import of a folder that follows. */
const mayImport = {
  actor: {
    builtin: [],
    client: [],
    node: [],
  },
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
  pipeline: {
    arrow: ['columns'],
    catalog: ['columns'], // upward: columns
    columns: ['catalog'],
    storage: ['catalog', 'columns'],
    samplers: ['catalog', 'columns', 'storage'],
  },
  cli: {
    actors: [],
    batches: [],
    bin: [],
    certs: [],
    dev: [],
    queue: [],
    runs: [],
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
    children: ['contract', 'explain', 'type hub', 'request', 'session'],
    operator: ['children', 'hub', 'limits', 'members', 'session'],
  },
  dashboard: {
    wire: [],
    service: ['wire'],
    watch: ['wire'],
    http: ['service', 'watch', 'wire'],
    login: ['http'],
  },
  workflow: {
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
    cluster: [],
    node: [],
    runner: ['cluster'],
    managed: ['cluster', 'node'],
    local: ['type cluster', 'managed', 'type node'],
    start: ['cluster', 'managed', 'node'],
  },
  queue: {
    state: [],
    inbox: ['state'],
    client: ['inbox'],
    actor: ['inbox', 'state'],
    runner: [],
    'node-runner': ['client', 'runner'],
    node: ['client', 'node-runner'],
  },
  rexi: {
    failpoint: [],
    handshake: [],
    flow: [],
    value: ['flow'],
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
  sql: {
    tables: [],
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
    scripted: [],
    scenario: ['history', 'scripted', 'type machines', 'type simulation'], // upward: simulation, machines
    simulation: ['faults', 'history', 'machines', 'network', 'scenario', 'type scripted'], // upward: machines, faults
    machines: ['history', 'network', 'scripted', 'simulation'],
    faults: ['history', 'machines', 'network', 'simulation'],
    planted: ['machines'],
    checker: ['history', 'scenario', 'simulation'],
    seeds: ['checker', 'faults', 'planted'],
    variants: ['checker', 'faults', 'machines', 'planted'],
    chaos: ['checker', 'history', 'type scenario', 'simulation'],
    differ: ['chaos', 'scripted', 'simulation'],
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
  },
};

/** Folders without the forms of plain.lint.mjs, and without long functions. Add each new folder. */
const plain = ['packages/muster/src/{managed,start,local}', 'tools/plugins/src'];

/** Nodes are started in one place, so that their defaults, logs and ends cannot drift apart. */
const startOfNodes = {
  regex: String.raw`/(start-node|node-process)\.ts$`,
  message: 'Start nodes through muster/src/managed.',
};
const mayStartNodes = ['managed', 'local'];

const nameOf = (part) => part.split('/')[1];
const idOf = (part) => (part === 'packages/muster' ? 'muster' : `@muster/${nameOf(part)}`);

function restriction(files, ...patterns) {
  return { files: [files], rules: { 'eslint/no-restricted-imports': ['error', { patterns }] } };
}

/** Patterns that let a part import only lower layers, and only by their names. */
function onlyLowerLayers(part) {
  const at = layers.findIndex((layer) => layer.includes(part));
  const higher = layers
    .slice(at)
    .flat()
    .filter((other) => other !== part);
  const inWorker = {
    group: ['@muster/worker', '@muster/worker/**', '!@muster/worker/{extension,jobs}'],
    message: 'Features import worker/extension.',
  };
  return [
    ...higher.map((other) => ({
      regex: `^${idOf(other)}(/|$)`,
      message: `${other} is not below ${part}. Pass in what it needs from above (ARCHITECTURE.md).`,
    })),
    ...(part.startsWith('features/') ? [inWorker] : []),
    { regex: String.raw`^(\.\./)+([a-z-]+/){1,2}(src|test)/`, message: 'Import another part by its name.' },
  ];
}

const unlisted = { regex: String.raw`^\.\./`, message: 'Add this folder to scripts/folders.lint.mjs.' };

/** Of the restrictions that match a file, only the last one counts. */
function restrictionsOf(part) {
  const folders = mayImport[nameOf(part)] ?? {};
  const ofPart = onlyLowerLayers(part);
  const ofFolders = Object.entries(folders).map(([folder, allowed]) => {
    const message = `${folder} may import ${allowed.join(', ') || 'no other folder'} (scripts/folders.lint.mjs).`;
    const others = Object.keys(folders).filter((other) => other !== folder && !allowed.includes(other));
    const patterns = others.map((other) => ({
      regex: String.raw`^(\.\./)+${other}/`,
      allowTypeImports: allowed.includes(`type ${other}`),
      message,
    }));
    if (part === 'packages/muster' && !mayStartNodes.includes(folder)) patterns.push(startOfNodes);
    return restriction(`**/${part}/src/${folder}/**`, ...ofPart, ...patterns);
  });
  return [
    restriction(`**/${part}/src/*`, ...ofPart),
    restriction(`**/${part}/src/*/**`, ...ofPart, unlisted),
    ...ofFolders,
    restriction(`**/${part}/src/testing/**`, ...ofPart),
  ];
}

export default {
  plugins: ['typescript'],
  categories: { correctness: 'off' },
  jsPlugins: ['./plain.lint.mjs'],
  overrides: [
    ...layers.flat().flatMap(restrictionsOf),
    {
      files: plain.map((folder) => `**/${folder}/**`),
      rules: { 'plain/forms': 'error', 'eslint/max-lines-per-function': ['error', { max: 40 }] },
    },
    {
      files: ['**/*.{test,test-d}.ts'],
      rules: { 'eslint/no-restricted-imports': 'off', 'eslint/max-lines-per-function': 'off' },
    },
  ],
};
