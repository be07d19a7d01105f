import { lacksPostgres } from '@muster/rigs/postgres';
import { lacks } from '@muster/rigs/servers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectData } from './data.ts';
import { messages } from './messages.ts';
import { copies, queues } from './queues.ts';
import { Scene, type Reader } from './scene.ts';
import { started } from './started.ts';
import { imports, state } from './state.ts';
import { secrets, shards } from './tokens.ts';
import { shown } from './values.ts';

const releases = ['0.1', '0.2', '0.3', '0.4', '0.5', '0.6'];

interface Part {
  /** Its folder in the archives. */
  readonly name: string;
  /** The first release that has it. */
  readonly since: string;
  readonly holds: string;
  readonly needs: readonly ('redis-server' | 'nats-server' | 'postgres')[];
  readonly check: (scene: Scene) => Promise<void>;
}

/** This build must find what the release itself has found. */
const asReleased =
  (read: Reader): Part['check'] =>
  async (scene) => {
    const found: Record<string, string> = {};
    await read(scene, (what, value) => (found[what] = shown(value)));
    expect(found).toEqual(scene.expected);
  };

const brokers = ['redis-server', 'nats-server'] as const;

const parts: readonly Part[] = [
  { name: 'data', since: '0.1', holds: 'Values, snapshots and keys', needs: brokers, check: expectData },
  { name: 'state', since: '0.2', holds: 'Logs, runs, batches and streams', needs: brokers, check: asReleased(state) },
  { name: 'queues', since: '0.3', holds: 'Queues and reminders', needs: ['postgres'], check: asReleased(queues) },
  { name: 'shards', since: '0.3', holds: 'Shard maps and page tokens', needs: [], check: asReleased(shards) },
  { name: 'messages', since: '0.4', holds: 'Messages of actors', needs: ['redis-server'], check: asReleased(messages) },
  { name: 'copies', since: '0.4', holds: 'Queues of killed copies', needs: ['postgres'], check: asReleased(copies) },
  { name: 'started', since: '0.5', holds: 'Actors of Cluster.start', needs: ['postgres'], check: asReleased(started) },
  { name: 'secrets', since: '0.5', holds: 'Two secrets and their keys', needs: [], check: asReleased(secrets) },
  { name: 'imports', since: '0.5', holds: 'Imported logs', needs: [], check: asReleased(imports) },
];

/** Declares a test for each part of each release: for the `last` release, or for all `earlier` ones that have the part. */
export function testStoredData(which: 'last' | 'earlier'): void {
  for (const { name, since, holds, needs, check } of parts) {
    const having = releases.slice(releases.indexOf(since));
    const isMissing = needs.some((server) => (server === 'postgres' ? lacksPostgres() : lacks(server)));
    for (const release of which === 'last' ? having.slice(-1) : having.slice(0, -1))
      it.skipIf(isMissing)(`${holds} of ${release} open whole`, async () => {
        // The servers have no replicas, and earlier releases have made their streams with other settings.
        const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
        onTestFinished(() => warned.mockRestore());
        const scene = new Scene(release, name);
        onTestFinished(() => scene.close());
        await check(scene);
      });
  }
}
