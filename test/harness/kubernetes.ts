import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { spawnSync } from 'node:child_process';
import type { TestServer } from '@muster/rigs/servers';
import { freePort, lacks, start } from '@muster/rigs/servers';
import { until } from './wait.ts';

const programs = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'];

/** Whether the programs of a Kubernetes without machines are missing. A warning says how to get them. */
export function lacksKubernetes(): boolean {
  const install = 'micromamba install -c conda-forge etcd kubernetes-server kubernetes-client';
  return programs.filter((program) => lacks(program, install)).length > 0;
}

export interface Ran {
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

/**
 * An API server on loopback, and the controllers that make pods of StatefulSets. There is no machine for the pods, so they wait for
 * one. Commands reach it through `env`, and can reach no other.
 */
export class Kubernetes {
  readonly env: NodeJS.ProcessEnv;
  readonly #servers: readonly TestServer[];

  private constructor(env: NodeJS.ProcessEnv, servers: readonly TestServer[]) {
    this.env = env;
    this.#servers = servers;
  }

  static async start(dir: string): Promise<Kubernetes> {
    const servers: TestServer[] = [];
    const file = (name: string): string => join(dir, name);
    const launch = async (command: string, port: number, args: readonly string[]): Promise<void> => {
      servers.push(await start({ command, args, dir: file(command), port, scheme: 'https' }));
    };
    mkdirSync(dir, { recursive: true });
    const token = randomBytes(16).toString('hex');
    const { publicKey, privateKey } = generateKeyPairSync('rsa', {
      modulusLength: 2_048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    });
    writeFileSync(file('accounts.pub'), publicKey);
    writeFileSync(file('accounts.key'), privateKey, { mode: 0o600 });
    writeFileSync(file('tokens'), `${token},test,1,"system:masters"\n`, { mode: 0o600 });
    const [store, peers, port, controllers] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
    try {
      const [client, peer] = [`http://127.0.0.1:${store}`, `http://127.0.0.1:${peers}`];
      await launch('etcd', store, [
        `--data-dir=${file('etcd')}`,
        `--listen-client-urls=${client}`,
        `--advertise-client-urls=${client}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=default=${peer}`,
        '--unsafe-no-fsync',
      ]);
      await launch('kube-apiserver', port, [
        `--etcd-servers=${client}`,
        '--bind-address=127.0.0.1',
        '--advertise-address=127.0.0.1',
        `--secure-port=${port}`,
        `--cert-dir=${file('kube-apiserver')}`,
        '--service-cluster-ip-range=10.0.0.0/24',
        '--service-account-issuer=https://127.0.0.1',
        `--service-account-key-file=${file('accounts.pub')}`,
        `--service-account-signing-key-file=${file('accounts.key')}`,
        `--token-auth-file=${file('tokens')}`,
        '--authorization-mode=RBAC',
        '--disable-admission-plugins=ServiceAccount',
        '--endpoint-reconciler-type=none',
      ]);
      writeFileSync(file('config'), configFor(`https://127.0.0.1:${port}`, token), { mode: 0o600 });
      const { PATH } = process.env;
      const kubernetes = new Kubernetes({ PATH, HOME: dir, KUBECONFIG: file('config') }, servers);
      await until('the API server is ready', () => kubernetes.run('kubectl get --raw /readyz').status === 0, 30_000);
      await launch('kube-controller-manager', controllers, [
        `--kubeconfig=${file('config')}`,
        '--controllers=statefulset-controller',
        '--bind-address=127.0.0.1',
        `--secure-port=${controllers}`,
        `--cert-dir=${file('kube-controller-manager')}`,
        '--authentication-skip-lookup',
        '--leader-elect=false',
      ]);
      return kubernetes;
    } catch (error) {
      await stopAll(servers);
      throw error;
    }
  }

  /** Runs a script. `input` is what it reads. */
  run(script: string, cwd?: string, input = ''): Ran {
    const options = { env: this.env, input, encoding: 'utf8', ...(cwd !== undefined && { cwd }) } as const;
    const { status, stdout: output, stderr: errors } = spawnSync('sh', ['-ec', script], options);
    return { status, output, errors };
  }

  /** The objects of a kind. */
  list<T>(kind: string, namespace: string): T[] {
    const { output, errors } = this.run(`kubectl get ${kind} -n ${namespace} -o json`);
    if (output === '') throw new Error(errors);
    return (JSON.parse(output) as { readonly items: T[] }).items;
  }

  async stop(): Promise<void> {
    await stopAll(this.#servers);
  }
}

async function stopAll(servers: readonly TestServer[]): Promise<void> {
  for (const server of servers.toReversed()) await server.stop();
}

function configFor(server: string, token: string): string {
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  });
}
