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
  `import { readFileSync } from 'node:fs';
  import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  export const later = queue();
  export const where = async (_, { node }) => (readFileSync('jobs.mjs'), node); // Jobs work in the directory of their node.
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
  readonly env: Readonly<Record<string, string>>;
  /** Directories at the root of the container, and where they are here. */
  readonly mounts: Readonly<Record<string, string>>;
}

/** The name under which Kubernetes lists the pods of the service in network.yaml. */
const listName = '_muster._tcp.muster.muster.svc.cluster.local';

/**
 * Runs containers as processes, each in a network of its own, and then the service beside the first one. Returns what that prints.
 * Their state must be in PostgreSQL afterwards, whose host is `database`. `connecting` is the code that exports the service's `cluster`.
 * `inspect` can run further programs of Node in the first container.
 */
async function serve(
  containers: readonly Container[],
  connecting: string,
  inspect: (exec: (words: readonly string[]) => Child) => Promise<void>,
): Promise<string> {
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
  const run = (name: string, words: readonly string[], env: object = {}): Child => {
    const [program, all] = machines.within(name)(process.execPath, words);
    return new Child(
      spawn(program, all, {
        cwd: project,
        env: { ...lab.env, TSX_DISABLE_CACHE: '1', ...env },
        stdio: ['ignore', 'pipe', 'pipe'],
      }),
    );
  };
  const program = ['--import', 'tsx-for-tests', join(root, 'test/fixtures/cluster/surroundings.ts')];
  const surroundings = containers.map(({ name }) =>
    run(name, [...program, socket, listName, ...hosts.map(([host]) => host)]),
  );
  const children = [...surroundings];
  const start = ({ name, env, mounts }: Container, words: readonly string[]): Child => {
    const placed = (word: string): string =>
      word.replace(/^([^/]*=|)(\/\w+)/, (_, before: string, dir: string) => before + (mounts[dir] ?? dir));
    const child = run(
      name,
      words.map(placed),
      Object.fromEntries(Object.entries(env).map(([key, value]) => [key, placed(value)])),
    );
    children.push(child);
    return child;
  };
  try {
    await until('names and the database answer', () => surroundings.every(({ output }) => output !== ''), 40_000);
    const nodes = containers.map((one) => start(one, [...entrypoint, ...one.args]));
    for (const node of nodes) {
      await until('the node is ready', () => / is ready at /.test(node.output) || node.ending !== undefined, 40_000);
      expect([node.errors, node.ending]).toEqual([expect.not.stringMatching(/muster-worker:| warn /), undefined]);
    }
    const service = run(containers[0]?.name ?? '', ['service.mjs']);
    children.push(service);
    await service.gone('the service', 60_000);
    expect(service.errors).toBe('');
    await inspect((words) => start(containers[0] as Container, words));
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

async function expectSuccess(child: Child, output: RegExp): Promise<void> {
  await child.gone('the command', 40_000);
  expect([child.errors, child.ending?.code, child.output]).toEqual(['', 0, expect.stringMatching(output)]);
}

const guide = blocksOf('docs/guides/kubernetes.md');
const scriptsWith = (command: string, blocks = guide): (readonly string[])[] =>
  blocks.flatMap(({ language, code }) => (language === 'sh' && code.join().includes(command) ? [code] : []));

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
      readonly image: string;
      readonly args: readonly string[];
      readonly env: readonly {
        readonly name: string;
        readonly value?: string;
        readonly valueFrom?: { readonly fieldRef: { fieldPath: string } };
      }[];
      readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    }[];
  };
}

describe.skipIf(lacksKubernetes() || lacksPostgres())('deploy/kubernetes', () => {
  let kubernetes: Kubernetes;
  beforeAll(async () => void (kubernetes = await Kubernetes.start(join(lab.dir, 'kubernetes'))), 120_000);
  afterAll(() => kubernetes.stop());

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
    const variables: Record<string, string> = {};
    const expanded = (text: string): string =>
      text.replaceAll(/\$\((\w+)\)/g, (_, key: string) => variables[key] ?? '');
    for (const one of env)
      variables[one.name] = fields[one.valueFrom?.fieldRef.fieldPath ?? ''] ?? expanded(one.value ?? '');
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
      args: args.map(expanded),
      env: variables,
      mounts: Object.fromEntries(volumeMounts.map((one) => [one.mountPath, contentOf(one.name)])),
    };
  }

  it('starts nodes that process a queue over TLS and keep their state in the database, with the commands of the guide', async () => {
    for (const code of scriptsWith('kubectl create')) {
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
    const [ps = [], queue = [], dashboard = []] = scriptsWith('kubectl exec')
      .flat()
      .map((line) => line.replace(/.* -- /, '').split(' '));
    const printed = await serve(pods.map(containerOf), connecting, async (exec) => {
      await expectSuccess(exec(ps), /No jobs\.|REF/);
      await expectSuccess(exec(queue), /later/);
      await expectSuccess(exec([...ps.slice(0, 1), 'reload', 'muster-1']), /muster-1 now has/);
      const page = exec(dashboard);
      const [token] = await until('the dashboard listens', () => /token=\w+/.exec(page.output), 40_000);
      const ask = `fetch('http://localhost:7190/api/config?node=muster-2&${token}').then((page) => page.text()).then(console.log)`;
      await expectSuccess(exec(['-e', ask]), /jobs\.mjs/);
    });
    expect(printed).toBe('muster-0,muster-1,muster-2\n');
  });

  const [set = '', status = '', ...rollback] = scriptsWith('kubectl', blocksOf('docs/guides/release-jobs.md')).flat();
  const undo = rollback.join('\n');
  const ready = JSON.stringify({
    status: {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: 'True' }],
      containerStatuses: [{ name: 'muster', ready: true, state: { running: {} } }],
    },
  });

  /** Does the work of a kubelet for images with these tags, until the pods have the `wanted` ones. */
  const settle = (working: string, wanted: string): Promise<unknown> =>
    until(
      `the pods have the tags ${wanted}`,
      () => {
        const tags = kubernetes.list<Pod>('pods', 'muster').map(({ metadata: { name }, spec }) => {
          const tag = spec.containers[0]?.image.at(-1) ?? '';
          if (working.includes(tag))
            kubernetes.run(`kubectl patch pod ${name} -n muster --subresource=status -p '${ready}'`);
          return tag;
        });
        return tags.join('') === wanted;
      },
      40_000,
    );

  it('releases an image, stops at a pod that is not ready, and rolls back, with the commands of the guide', async () => {
    await settle('1', '111');
    for (const [command, working, wanted] of [
      [set, '1', '112'],
      [undo, '1', '111'],
      [set, '2', '222'],
      [status, '2', '222'],
      [undo, '1', '111'],
    ] as const) {
      expect(kubernetes.run(command).status).toBe(0);
      await settle(working, wanted);
    }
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

  it('rolls back also where the StatefulSet waits for its broken pod', async () => {
    const ordered = `kubectl delete statefulset muster -n muster --cascade=background
      kubectl delete pods,controllerrevisions --all -n muster
      kubectl kustomize deploy/kubernetes | sed 's/Parallel/OrderedReady/' | kubectl apply -f -`;
    expect(kubernetes.run(ordered, project).status).toBe(0);
    await settle('1', '111');
    expect(kubernetes.run(set).status).toBe(0);
    await settle('1', '112');
    expect(kubernetes.run(undo)).toMatchObject({ status: 0, output: expect.stringContaining('"muster-2" deleted') });
    await settle('1', '111');
  });
});

const lacksCompose = lacks('docker-compose', 'micromamba install -c conda-forge docker-compose');

it.skipIf(lacksCompose || lacksMachines || lacksPostgres())(
  'deploy/compose.yaml starts three nodes that process a queue and keep their state in the database',
  async () => {
    // In place of an engine, Compose says what it would start.
    const script = scriptsWith('docker compose').flat().join('\n').replace('docker compose', 'docker-compose');
    const compose = (words: string): string => {
      const options = { cwd: project, env: lab.env, encoding: 'utf8' } as const;
      const { stdout, stderr } = spawnSync('sh', ['-ec', script.replace(/ up .*/, ` config ${words}`)], options);
      expect(stderr).toBe('');
      return stdout;
    };
    const { services, secrets, configs } = JSON.parse(compose('--format json')) as {
      readonly services: Readonly<
        Record<
          string,
          {
            readonly command: string[];
            readonly environment: Container['env'];
            readonly healthcheck: { readonly test: string[] };
          }
        >
      >;
      readonly configs: { readonly store: { readonly content: string } };
      readonly secrets: { readonly muster: { readonly environment: string } };
    };
    const secret = new RegExp(`^${secrets.muster.environment}=(.*)`, 'm').exec(compose('--environment'))?.[1] ?? '';
    for (const service of Object.values(services))
      expect(service).toMatchObject({ restart: 'unless-stopped', mem_limit: expect.anything(), healthcheck: {} });
    const uid = /^USER (\d+)$/m.exec(readFileSync(join(root, 'deploy/Dockerfile'), 'utf8'))?.[1];
    const containers = Object.entries(services)
      .filter(([name]) => name !== 'database')
      .map(([name, service]) => {
        expect(service).toMatchObject({ secrets: [{ uid, mode: expect.toBeOneOf(['0400', 0o400]) }] });
        expect(service).toMatchObject({ volumes: [{ source: `node-${name}`, target: '/data' }] });
        volume(`${name}-run/secrets`, { muster: secret });
        const mounts = {
          '/data': volume(`${name}-data`),
          '/run': volume(`${name}-run`, { 'store.json': configs.store.content }),
        };
        return { name, hosts: [name], args: service.command, env: service.environment, mounts };
      });
    const nodes = containers.map(({ name }) => `ws://${name}:7101`);
    const options = JSON.stringify({
      nodes,
      defaults: 'start',
      minNodes: 3,
      secret: readFileSync(join(project, 'secret'), 'utf8'),
    });
    const connecting = `import { connect } from 'muster'; export const cluster = await connect(${options});`;
    const printed = await serve(containers, connecting, async (exec) => {
      await expectSuccess(exec(services['a']?.healthcheck.test.slice(2) ?? []), /^$/);
      await expectSuccess(exec(['node_modules/.bin/muster', 'ps']), /No jobs\.|REF/);
    });
    expect(printed).toBe('a,b,c\n');
  },
);
