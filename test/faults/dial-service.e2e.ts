import { closing } from '@muster/rigs/cleanup';
import { type Child, now } from '@muster/testkit/chaos';
import { equal } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster } from 'muster';
import { operate, type ConnectOptions } from '@muster/coordinator';
import { formatRoleKey } from '@muster/rexi';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { edge, place, type Place } from '../harness/edge.ts';
import { beating, tell } from '../harness/evidence.ts';
import type { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { failureOf, until, within } from '../harness/wait.ts';

const labs: Lab[] = [];
afterEach(() => Promise.all(labs.splice(0).map((lab) => lab.close())));

// How its jobs end is in test/faults/dial.e2e.ts.
describe('A node that dials a service', () => {
  it('runs its jobs and streams rows, whoever started first', async () => {
    const { lab, port, accept } = await place(labs);
    await edge(lab, port, ['a']);
    const cluster = await lab.cluster([], { accept, minNodes: 1 });
    await edge(lab, port, ['b']);
    await until('both are up', () => cluster.nodes().filter(({ state }) => state === 'up').length === 2);
    expect(cluster.nodes().map(({ id }) => id)).toEqual(['a', 'b']);
    let next = 0;
    for await (const { i } of cluster.stream<{ i: number }>('count', { n: 20_000, size: 100 })) equal(i, next++);
    expect(next).toBe(20_000);
  });

  it('is refused with another secret, and both sides say so', async () => {
    const { lab, port, accept } = await place(labs);
    const other = join(lab.dir, 'other-secret');
    writeFileSync(other, 'the secret of another cluster', { mode: 0o600 });
    const [worker] = await edge(lab, port, ['a'], ['--secret', other]);
    const error = await failureOf(lab.cluster([], { accept, minNodes: 1 }));
    expect([error.code, error.message]).toEqual([
      'unauthorized',
      expect.stringContaining('use the same secret for both'),
    ]);
    await until('the node says so', () =>
      /use the same secret for both.*a service cannot be reached/.test(worker?.errors ?? ''),
    );
  });

  it('finishes its jobs when it drains, while others take the new ones', async () => {
    const { lab, port, accept } = await place(labs);
    const [a, b] = await edge(lab, port, ['a', 'b']);
    const cluster = await lab.cluster([], { accept, minNodes: 2 });
    const [beat, over] = [lab.beat(), join(lab.dir, 'nap-is-over')];
    const slow = cluster.call('nap', { ms: 0, beat, until: over }, { node: 'a' });
    await beating(beat, 1);
    a?.signal('SIGTERM');
    await until('it drains', () => cluster.nodes().find(({ id }) => id === 'a')?.state === 'draining');
    expect(await cluster.call('where')).toMatchObject({ node: 'b' });
    writeFileSync(over, '');
    await slow;
    expect((await within('the node has ended', 25_000, a?.ended ?? Promise.reject(new Error('no node')))).code).toBe(0);
    expect(b?.ending).toBeUndefined();
  });

  it('returns by itself when it was killed and started again', async () => {
    const { lab, port, accept } = await place(labs);
    const [first] = await edge(lab, port, ['a']);
    const cluster = await lab.cluster([], { accept, minNodes: 1 });
    const stateOfNode = (): string | undefined => cluster.nodes()[0]?.state;
    const at = now();
    first?.signal('SIGKILL');
    // It has closed all its connections, so nobody waits until its lease has run out.
    tell('noticed', {
      after: Math.round(await until('its session is over', () => stateOfNode() === 'dialling' && now() - at)),
    });
    await edge(lab, port, ['a']);
    await until('it is up', () => stateOfNode() === 'up');
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
  });
});

describe('Nodes that serve one service after another', () => {
  let lab: Lab;
  let accept: Place['accept'];

  beforeAll(async () => {
    const made = await place([]);
    ({ lab, accept } = made);
    await edge(lab, made.port, ['a', 'b'], ['--set', 'kill=10000']);
  });
  afterAll(() => lab.close());

  async function serve(options: Partial<ConnectOptions> = {}): Promise<Cluster> {
    return closing(lab.cluster([], { accept, minNodes: 2, ...options }));
  }

  it('are dialled again on demand after their sessions have rested', async () => {
    const cluster = await serve({ rest: 1_000 });
    await until('they rest', () => cluster.nodes().every(({ state }) => state === 'resting'));
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
  });

  it('have their jobs seen and killed through the service, by an operator who cannot reach them', async () => {
    const cluster = await serve();
    await using operator = operate({ nodes: [], through: accept.listen, secret: lab.secret, role: 'operator' });
    const call = failureOf(cluster.call('hold', { beat: lab.beat() }));
    const { ref } = await until('the job is seen', async () => {
      const { answers } = await operator.jobs();
      return answers.length === 2 && answers.flatMap(({ value }) => value.jobs)[0];
    });
    expect(await operator.kill({ refs: [ref] })).toMatchObject({ killed: 1, failures: [] });
    expect((await call).code).toBe('killed');
  });

  it('are listed by an operator who uses --through with the key of a role, and hears when the service is gone', async () => {
    const cluster = await serve();
    const near = await lab.node('near');
    const keyFile = join(lab.dir, 'observer.key');
    writeFileSync(keyFile, formatRoleKey(Buffer.from(lab.secret), 'observer'), { mode: 0o600 });
    const nodes = async (): Promise<Child> => {
      const command = join(root, 'lib/cli/bin/muster.js');
      const args = [command, 'nodes', '--through', accept.listen, '--nodes', near.address, '--role-key', keyFile];
      const child = spawnNode(args, { env: lab.env });
      await within('muster nodes has ended', 30_000, child.ended);
      return child;
    };
    const both = await nodes();
    expect([(await both.ended).code, both.errors]).toEqual([0, '']);
    expect(both.output).toMatch(/^near .*\n^[ab] .*\n^[ab] /m);
    await cluster.close();
    const one = await nodes();
    expect((await one.ended).code).toBe(1);
    expect(one.output).toMatch(/^near /m);
    expect(one.errors).toContain(`${accept.listen} cannot be reached: nothing listens there`);
  });
});
