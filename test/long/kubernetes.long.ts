import { Child, Machines } from '@muster/testkit/chaos';
import { spawn, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lacksPostgres, sql, startPostgres } from '@muster/rigs/postgres';
import { lacks } from '@muster/rigs/servers';
import { installMuster } from '../harness/installed.ts';
import { Kubernetes, lacksKubernetes } from '../harness/kubernetes.ts';
import { Lab } from '../harness/lab.ts';
import { lacksMachines } from '../harness/machines.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

/** A project as the guide has it, and a service in it that uses three nodes, a queue and an actor. */
const project = join(lab.dir, 'project');
mkdirSync(project);
installMuster(project);
cpSync(join(root, 'deploy'), join(project, 'deploy'), { recursive: true });
writeFileSync(join(project, 'secret'), lab.secret, { mode: 0o600 });
writeFileSync(
  join(project, 'jobs.mjs'),
  `import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  export const later = queue();
  export const where = async (_, { node }) => node;
  export const everywhere = (_, { cluster }) => cluster.scatter('where', {}, { over: 'nodes' }).toArray();
  export const cart = actor({ init: () => [], handlers: { add: (all, one) => all.push(one) }, snapshot: (all) => all, restore: (_, all) => all });`,
);
writeFileSync(
  join(project, 'service.mjs'),
  `import { setTimeout } from 'node:timers/promises';
  import { cluster } from './cluster.mjs';
  await cluster.actor('cart', 'ada').call('add', 'tea');
  const queue = cluster.queue('later');
  while ((await queue.stats()).nodes.length < 3) await setTimeout(200);
  let names = [];
  while (names.length < 3) names = await (await queue.add('everywhere', {})).result();
  console.log(names.sort().join());
  await cluster.close();`,
);

/** What an image of deploy/Dockerfile runs before its arguments. */
const entrypoint = JSON.parse(
  /^ENTRYPOINT (.*)$/m.exec(readFileSync(join(root, 'deploy/Dockerfile'), 'utf8'))?.[1] ?? '[]',
) as string[];

/** A container that runs on a machine of its own. */
interface Container {
  readonly name: string;
  /** The names under which others know it. */
  readonly hosts: readonly string[];
  readonly args: readonly string[];
  /** Directories at the root of the container, and where they are here. */
  readonly mounts: Readonly<Record<string, string>>;
}

/** The name under which Kubernetes lists the pods of the service in network.yaml. */
const listName = '_muster._tcp.muster.muster.svc.cluster.local';

/**
 * Runs containers as processes, each in a network of its own, and then the service beside the first one. Returns what that prints.
 * Their state must be in PostgreSQL afterwards, whose host is `database`. `connecting` is the code that exports the service's `cluster`.
 */
async function serve(containers: readonly Container[], connecting: string): Promise<string> {
  writeFileSync(join(project, 'cluster.mjs'), connecting);
  const database = await startPostgres();
  onTestFinished(() => database.stop());
  // Only a socket in the file system leads out of their networks.
  const socket = join(lab.dir, `database-${database.port}`);
  const relay = createServer((near) => pipeline(near, connect(database.port, '127.0.0.1'), near, () => undefined));
  onTestFinished(() => void relay.close());
  relay.listen(socket);
  // Machines have these addresses, in this order.
  const hosts = containers.flatMap(({ hosts }, at) => hosts.map((host) => [host, [`10.77.0.${11 + at}`]] as const));
  const machines = Machines.open(
    containers.map(({ name }) => name),
    { hosts: { ...Object.fromEntries(hosts), database: ['127.0.0.1'] } },
  );
  const run = (name: string, words: readonly string[]): Child => {
    const [program, all] = machines.within(name)(process.execPath, words);
    return new Child(
      spawn(program, all, {
        cwd: project,
        env: { ...lab.env, TSX_DISABLE_CACHE: '1' },
        stdio: ['ignore', 'pipe', 'pipe'],
      }),
    );
  };
  const program = ['--import', 'tsx-for-tests', join(root, 'test/fixtures/cluster/surroundings.ts')];
  const surroundings = containers.map(({ name }) =>
    run(name, [...program, socket, listName, ...hosts.map(([host]) => host)]),
  );
  const start = ({ name, args, mounts }: Container): Child => {
    const place = (_: string, before: string, dir: string): string => before + (mounts[dir] ?? dir);
    return run(
      name,
      [...entrypoint, ...args].map((word) => word.replace(/^([^/]*=|)(\/\w+)/, place)),
    );
  };
  const children = [...surroundings];
  try {
    await until('names and the database answer', () => surroundings.every(({ output }) => output !== ''), 40_000);
    const nodes = containers.map(start);
    children.push(...nodes);
    for (const node of nodes) {
      await until('the node is ready', () => / is ready at /.test(node.output) || node.ending !== undefined, 40_000);
      expect([node.errors, node.ending]).toEqual([expect.not.stringMatching(/muster-worker:| warn /), undefined]);
    }
    const service = run(containers[0]?.name ?? '', ['service.mjs']);
    children.push(service);
    await service.gone('the service', 60_000);
    expect(service.errors).toBe('');
    for (const node of nodes) node.signal('SIGTERM');
    await Promise.all(nodes.map((node) => node.gone('the node', 45_000)));
    const logs = JSON.stringify(await sql(database, "select distinct encode(log, 'escape') from muster.records"));
    for (const name of ['later/queue', '/snapshot/']) expect(logs).toContain(name);
    return service.output;
  } finally {
    for (const child of children) child.signal('SIGKILL');
    await Promise.all(children.map((child) => child.ended));
    await machines.close();
  }
}

/** A directory for a volume, with files. */
function volume(name: string, files: Readonly<Record<string, Buffer | string>> = {}): string {
  const dir = join(lab.dir, 'volumes', name);
  mkdirSync(dir, { recursive: true });
  for (const [file, content] of Object.entries(files)) writeFileSync(join(dir, file), content, { mode: 0o600 });
  return dir;
}

interface Pod {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: {
    readonly hostname: string;
    readonly subdomain: string;
    readonly volumes: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string; readonly items?: readonly { key: string; path: string }[] };
      readonly persistentVolumeClaim?: object;
    }[];
    readonly containers: readonly {
      readonly args: readonly string[];
      readonly env: readonly {
        readonly name: string;
        readonly valueFrom: { readonly fieldRef: { fieldPath: string } };
      }[];
      readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    }[];
  };
}

describe.skipIf(lacksKubernetes() || lacksPostgres())('deploy/kubernetes', () => {
  let kubernetes: Kubernetes;
  beforeAll(async () => void (kubernetes = await Kubernetes.start(join(lab.dir, 'kubernetes'))), 120_000);
  afterAll(() => kubernetes.stop());

  const guide = blocksOf('docs/guides/kubernetes.md');

  async function podsIn(namespace: string, count: number): Promise<Pod[]> {
    await until(`there are ${count} pods`, () => kubernetes.list('pods', namespace).length === count, 20_000);
    return kubernetes.list<Pod>('pods', namespace);
  }

  function filesOf(secret: string, namespace: string): Record<string, Buffer> {
    const found = kubernetes.run(`kubectl get secret ${secret} -n ${namespace} -o json`);
    const { data } = JSON.parse(found.output) as { readonly data: Readonly<Record<string, string>> };
    return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text, 'base64')]));
  }

  /** What a machine of Kubernetes would run for a pod. */
  function containerOf({ metadata, spec }: Pod): Container {
    const { name, namespace } = metadata;
    const [{ args, env, volumeMounts } = { args: [], env: [], volumeMounts: [] }] = spec.containers;
    const fields: Readonly<Record<string, string>> = { 'metadata.name': name, 'metadata.namespace': namespace };
    const variables = new Map(env.map((one) => [one.name, fields[one.valueFrom.fieldRef.fieldPath] ?? '']));
    const contentOf = (mounted: string): string => {
      const { secret } = spec.volumes.find((one) => one.name === mounted) ?? {};
      if (secret === undefined) return volume(`${name}-${mounted}`);
      const data = filesOf(secret.secretName, namespace);
      const items = secret.items ?? Object.keys(data).map((key) => ({ key, path: key }));
      const files = items.map(({ key, path }) => [path, data[key] ?? ''] as const);
      return volume(`${name}-${mounted}`, Object.fromEntries(files));
    };
    return {
      name,
      hosts: [`${spec.hostname}.${spec.subdomain}.${namespace}.svc.cluster.local`],
      args: args.map((arg) => arg.replaceAll(/\$\((\w+)\)/g, (_, variable: string) => variables.get(variable) ?? '')),
      mounts: Object.fromEntries(volumeMounts.map((one) => [one.mountPath, contentOf(one.name)])),
    };
  }

  it('starts nodes that process a queue over TLS and keep their state in the database, with the commands of the guide', async () => {
    for (const { code } of guide.filter(({ language }) => language === 'sh')) {
      const { status, errors } = kubernetes.run(
        ['DATABASE_URL=postgres://postgres@database/postgres', ...code].join('\n'),
        project,
      );
      // Warnings of the API server included, such as those about pods that the policy forbids.
      expect([errors, status]).toEqual(['', 0]);
    }
    const pods = await podsIn('muster', 3);
    if (lacksMachines) return;
    const connecting = (guide.find(({ file }) => file === 'cluster.ts')?.code ?? [])
      .join('\n')
      .replaceAll("'/secrets", `'${volume('service-secret', filesOf('muster', 'muster'))}`)
      .replaceAll("'/tls", `'${volume('service-tls', filesOf('service-tls', 'muster'))}`);
    expect(await serve(pods.map(containerOf), connecting)).toBe('muster-0,muster-1,muster-2\n');
  });

  it('accepts the service of the guide', () => {
    const [service] = guide.filter(({ language }) => language === 'yaml');
    const { status, errors } = kubernetes.run('kubectl apply -f -', project, service?.code.join('\n'));
    expect([errors, status]).toEqual(['', 0]);
  });

  it.each([
    ['no component', [], 3],
    ['all components', ['tls', 'database', 'data', 'autoscaling'], 1],
  ])('makes pods of the base with %s where only the policy "restricted" is allowed', async (_which, chosen, count) => {
    const namespace = ['with', ...chosen].join('-');
    const dir = join(project, 'deploy', namespace);
    mkdirSync(dir);
    const components = chosen.map((name) => `../kubernetes/${name}`);
    writeFileSync(
      join(dir, 'kustomization.yaml'),
      JSON.stringify({ namespace, resources: ['../kubernetes/base'], components }),
    );
    const { status, errors } = kubernetes.run(
      `kubectl create namespace ${namespace}
      kubectl label namespace ${namespace} pod-security.kubernetes.io/enforce=restricted
      kubectl apply -k ${dir}`,
    );
    expect([errors, status]).toEqual(['', 0]);
    const [pod] = await podsIn(namespace, count);
    const data = pod?.spec.volumes.find(({ name }) => name === 'data');
    expect(data?.persistentVolumeClaim !== undefined).toBe(chosen.includes('data'));
  });

  it.each([
    [
      'a field that there is not',
      's/podManagementPolicy/podManagmentPolicy/',
      'unknown field "spec.podManagmentPolicy"',
    ],
    ['a pod that the policy forbids', 's/runAsNonRoot: true/runAsNonRoot: false/', 'would violate PodSecurity'],
  ])('would be refused with %s', (_what, change, says) => {
    const { errors } = kubernetes.run(
      `kubectl kustomize deploy/kubernetes | sed '${change}' | kubectl apply --dry-run=server -f -`,
      project,
    );
    expect(errors).toContain(says);
  });
});

const lacksCompose = lacks('docker-compose', 'micromamba install -c conda-forge docker-compose');

it.skipIf(lacksCompose || lacksMachines || lacksPostgres())(
  'deploy/compose.yaml starts three nodes that process a queue and keep their state in the database',
  async () => {
    const words = ['-f', 'deploy/compose.yaml', 'config', '--format', 'json'];
    const env = { ...lab.env, DATABASE_PASSWORD: 'unchecked' };
    const { stdout, stderr } = spawnSync('docker-compose', words, { cwd: project, env, encoding: 'utf8' });
    expect(stderr).toBe('');
    const { services, secrets, configs } = JSON.parse(stdout) as {
      readonly services: Readonly<Record<string, { readonly command: readonly string[] }>>;
      readonly configs: { readonly store: { readonly content: string } };
      readonly secrets: { readonly muster: { readonly file: string } };
    };
    const containers = Object.entries(services)
      .filter(([name]) => name !== 'database')
      .map(([name, { command }]) => {
        mkdirSync(join(volume(`${name}-run`, { 'store.json': configs.store.content }), 'secrets'));
        cpSync(secrets.muster.file, join(volume(`${name}-run`), 'secrets/muster'));
        const mounts = { '/data': volume(`${name}-data`), '/run': volume(`${name}-run`) };
        return { name, hosts: [name], args: command, mounts };
      });
    const nodes = containers.map(({ name }) => `ws://${name}:7101`);
    const options = JSON.stringify({ nodes, minNodes: 3, secret: readFileSync(secrets.muster.file, 'utf8') });
    const connecting = `import { connect } from 'muster'; export const cluster = await connect(${options});`;
    expect(await serve(containers, connecting)).toBe('a,b,c\n');
  },
);
