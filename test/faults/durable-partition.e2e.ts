import type { Proxy } from '@muster/testkit/chaos';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { expect, it, onTestFinished } from 'vitest';
import { lacks, startRedis } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const constants = { lease: 1_500, heartbeat: 300 };
const keys = ['one', 'two', 'three'];

interface Account {
  readonly ids: readonly string[];
  readonly node: string;
}

/** What a service has been told, by keys. */
type Acknowledged = Map<string, string[]>;

/** Adds to all accounts again and again, and remembers what was acknowledged. */
async function add(cluster: Cluster, name: string, until: AbortSignal, acknowledged: Acknowledged): Promise<void> {
  for (let n = 0; !until.aborted; n += 1) {
    const key = keys[n % keys.length] as string;
    const id = `${name}-${n}`;
    const adding = cluster.actor('account', key).call('add', { id }, { timeout: 3_000 });
    await adding.then(
      () => acknowledged.set(key, [...(acknowledged.get(key) ?? []), id]),
      () => undefined,
    );
  }
}

it.skipIf(lacks('redis-server'))(
  'Two services that a partition shows different nodes lose no acknowledged change of a durable actor, and make none twice',
  async () => {
    const [lab, server, stop] = [new Lab({ spares: 0, timeouts: 'real' }), await startRedis(), new AbortController()];
    onTestFinished(async () => {
      stop.abort(); // Calls of a closed cluster fail at once, and would leave no time for anything else.
      await lab.close();
      await server.stop();
    });
    const logs = join(lab.dir, 'logs.json');
    writeFileSync(logs, JSON.stringify({ kind: 'redis', url: server.url }), { mode: 0o600 });
    // Each service reaches each node by a way of its own.
    const ways = new Map<string, readonly [Proxy, Proxy]>();
    for (const id of ['a', 'b']) {
      const [left, right] = [await lab.proxy(), await lab.proxy()];
      const args = ['--logs', logs, '--advertise', `${left.authority},${right.authority}`];
      const { port } = await lab.node(id, { jobs, args, set: constants });
      left.target = right.target = port;
      ways.set(id, [left, right]);
    }
    const clusters = await Promise.all(
      [0, 1].map((side) =>
        lab.cluster(
          Array.from(ways.values(), (way) => way[side]?.address ?? ''),
          { constants },
        ),
      ),
    );
    const acknowledged: Acknowledged = new Map();
    const adding = clusters.map((cluster, n) => add(cluster, `s${n}`, stop.signal, acknowledged));
    const homes = new Set<string>();
    const count = (): number => [...acknowledged.values()].flat().length;
    const faults = [
      ['a', 0],
      ['b', 1],
      ['b', 0],
    ] as const;
    // Again if the actors were always at the node that both services reached.
    for (const [at, [id, side]] of [...faults, ...faults, ...faults].entries()) {
      if (at >= faults.length && homes.size === 2) break;
      const before = count();
      const heal = ways.get(id)?.[side]?.fault({ kind: 'hold' });
      await new Promise((resolve) => setTimeout(resolve, 3_000)); // twice the lease
      for (const key of keys) {
        // On a busy machine, the short lease may also run out where nothing is held.
        const read = async (): Promise<unknown> =>
          clusters[1 - side]
            ?.actor('account', key)
            .call('read')
            .catch(() => undefined);
        homes.add(((await until('the other service reads', read)) as Account).node);
      }
      heal?.();
      await until('both go on', () => count() > before + 10);
    }
    await until('more than 50 changes are acknowledged', () => count() > 50);
    stop.abort();
    await Promise.all(adding);
    const [last] = clusters as [Cluster, Cluster];
    // The calls that went on after the last fault may all have been those of the other service.
    await until('the service reaches both nodes', () => last.nodes().every(({ state }) => state === 'up'));
    for (const key of keys) {
      // An old copy may still answer what only reads: it ends with its next event.
      await last.actor('account', key).call('add', {});
      const { ids } = (await last.actor('account', key).call('read')) as Account;
      expect(acknowledged.get(key)?.filter((id) => !ids.includes(id))).toEqual([]);
      expect(new Set(ids).size).toBe(ids.length);
    }
    expect(homes.size).toBe(2);
  },
);
