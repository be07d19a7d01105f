import { Child, CoordinatorProcess, Machines, now } from '@muster/testkit/chaos';
import { execFileSync, spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { beating, endedBy, runners, tell, untilDead } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { lacksMachines } from '../harness/machines.ts';
import { throughout, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** What the service says when it has done a step. */
interface Step {
  readonly what: string;
  readonly ms: number;
  readonly sum?: number;
}

// Each case sets a delay or a cut against a default timeout, so a pause of the machine would change its outcome.
describe.skipIf(lacksMachines)('A service on another machine than its nodes', () => {
  let lab: Lab;
  let machines: Machines;
  let nodes: Worker[];
  const services: CoordinatorProcess[] = [];

  beforeAll(async () => {
    lab = new Lab({ timeouts: 'real' });
    // Nobody has the first address of this name.
    machines = Machines.open(['a', 'b', 's'], {
      hosts: { 'twice.internal': ['fd77::99', '10.77.0.99', '10.77.0.11'] },
    });
    const hosts = ['--node', 'a=a.internal,twice.internal', '--node', 'b=b.internal', '--coordinator', 'coordinator'];
    execFileSync(process.execPath, [pathOf('../../lib/cli/bin/muster.js'), 'certs', certs(''), ...hosts]);
    nodes = await Promise.all(
      ['a', 'b'].map((id) => {
        const names = id === 'a' ? 'a.internal:7101,twice.internal:7101' : 'b.internal:7101';
        const { ca, cert, key } = tls(id);
        const files = ['--tls-ca', ca, '--tls-cert', cert, '--tls-key', key];
        const args = ['--listen', 'wss://0.0.0.0:7101', '--advertise', names, ...files];
        return lab.node(id, { args, within: machines.within(id) });
      }),
    );
  });

  afterAll(async () => {
    for (const service of services) service.signal('SIGKILL');
    await lab.close();
    await machines.close();
  });

  const certs = (file: string): string => join(lab.dir, 'certs', file);
  const tls = (id: string): { ca: string; cert: string; key: string } => ({
    ca: certs('ca.pem'),
    cert: certs(`${id}.pem`),
    key: certs(`${id}.key`),
  });
  const options = (...hosts: string[]): object =>
    lab.options(
      hosts.map((host) => `wss://${host}.internal:7101`),
      { tls: tls('coordinator') },
    );

  /** A service that does as it is told. */
  async function service(...hosts: string[]): Promise<CoordinatorProcess> {
    const started = new CoordinatorProcess(lab.env, machines.within('s'));
    services.push(started);
    await started.tell('connect', options(...hosts));
    return started;
  }

  /** A service that connects, calls once, and closes on demand. */
  function caller(host: string): { child: Child; steps: () => Step[]; close: () => void } {
    const [command, words] = machines.within('s')(process.execPath, [
      pathOf('../fixtures/cluster/distant.mjs'),
      JSON.stringify(options(host)),
    ]);
    const started = spawn(command, words, { env: lab.env, stdio: 'pipe' });
    const child = new Child(started);
    const steps = (): Step[] =>
      child.output
        .split('\n')
        .filter((line) => line !== '')
        .map((line) => JSON.parse(line) as Step);
    return { child, steps, close: () => void started.stdin.write('close\n') };
  }

  /** Resolves with the steps when it has called. */
  async function called({ child, steps }: ReturnType<typeof caller>): Promise<Step[]> {
    await until('the service has called', () => steps().length >= 2 || child.ending !== undefined, 40_000);
    expect(child.errors).toBe('');
    return steps();
  }

  it('connects at a round trip of 800 ms', async () => {
    await machines.shape('s', { delay: 400 });
    const far = caller('a');
    const [connected, answered] = await called(far);
    tell('800 ms round trip', { connected: connected?.ms, called: answered?.ms });
    expect(answered?.sum).toBe(3);
    far.close();
    await far.child.gone('the service');
    await machines.shape('s', {});
  });

  it('reaches a node by a name whose first addresses are dead, over TLS', async () => {
    const one = caller('twice');
    const [connected, answered] = await called(one);
    tell('two dead addresses', { connected: connected?.ms });
    expect(answered?.sum).toBe(3);
    one.close();
    await one.child.gone('the service');
  });

  /** A service with a job on each node. */
  async function working(): Promise<{ one: CoordinatorProcess; beat: string; alive: number[] }> {
    const one = await service('a', 'b');
    const beat = lab.beat();
    await one.begin('tick', 'scatter', 'tick', { beat }, { over: 'nodes' });
    await beating(beat, 2);
    return { one, beat, alive: runners(nodes, one.incarnation) };
  }

  it.each(['drop', 'reset'] as const)(
    'keeps its jobs while all its connections are cut for 3.5 s (%s)',
    async (how) => {
      const { one, beat, alive } = await working();
      const restore = machines.cut('s', 'both', how);
      await throughout('its jobs live', 3_500, () => runners(nodes, one.incarnation).length === alive.length);
      restore();
      const { rows } = await one.state('tick');
      await until('rows go on', async () => {
        const state = await one.state('tick');
        expect(state.error).toBeUndefined();
        return state.rows > rows + 100;
      });
      expect(runners(nodes, one.incarnation)).toEqual(alive);
      // Its guardian has returned as well.
      const { incarnation } = one;
      one.signal('SIGKILL');
      await untilDead({ workers: nodes, incarnation, beat });
      expect(await endedBy({ workers: nodes, incarnation })).toEqual(['fence', 'fence']);
    },
  );

  it('loses its jobs before the lease ends if its container is stopped and then killed, with unread data on its connections', async () => {
    const { one, beat } = await working();
    const { incarnation } = one;
    const all = [one.pid, ...one.guardians];
    for (const pid of all) process.kill(pid, 'SIGSTOP');
    await throughout('its jobs live', 1_500, () => runners(nodes, incarnation).length > 0);
    for (const pid of all) process.kill(pid, 'SIGKILL');
    await untilDead({ workers: nodes, incarnation, beat });
    expect(await endedBy({ workers: nodes, incarnation })).toEqual(['closed links', 'closed links']);
  });

  it('waits for nodes that refuse all connections for 1.5 s, and runs its calls then if they may run again', async () => {
    const one = await service('a', 'b');
    const restores = ['a', 'b'].map((name) => machines.cut(name, 'in', 'refuse'));
    // The service learns of the cut only after it has sent them, so they may have begun.
    const retry = { down: 2 };
    await one.begin('call', 'call', 'add', { a: 1, b: 2 }, { retry });
    await one.begin('rows', 'scatter', 'count', { n: 100 }, { over: 'nodes', merge: { by: 'i' }, retry });
    await throughout('nothing has ended', 1_500, async () => !(await one.state('call')).ended);
    for (const restore of restores) restore();
    await until('both have ended', async () => (await one.state('call')).ended && (await one.state('rows')).ended);
    expect(await one.state('call')).toMatchObject({ value: 3 });
    expect(await one.state('rows')).toMatchObject({ rows: 200 });
    await one.tell('close');
  });

  it('serves the first request after its machine has slept for longer than a lease', async () => {
    const one = await service('a', 'b');
    const asleep = [...one.guardians, one.pid];
    for (const pid of asleep) process.kill(pid, 'SIGSTOP');
    expect(await endedBy({ workers: nodes, incarnation: one.incarnation })).toEqual(['lease', 'lease']);
    const sum = one.tell('call', 'add', { a: 1, b: 2 });
    const began = now();
    for (const pid of asleep) process.kill(pid, 'SIGCONT');
    expect(await sum).toBe(3);
    tell('after a sleep', { ms: Math.round(now() - began) });
    await one.tell('close');
  });

  it('ends soon after its close, although its nodes are silent', async () => {
    const one = caller('a');
    await called(one);
    const restore = machines.cut('s', 'both');
    const began = now();
    one.close();
    const { at, code } = await one.child.gone('the service');
    restore();
    tell('closed to a silent node', { ms: Math.round(at - began) });
    expect(code).toBe(0);
    expect(at - began).toBeLessThan(3_000);
  });
});
