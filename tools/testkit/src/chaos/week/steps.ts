// The operations and faults of the "week" chaos test, which an operator applies to a cluster under load: deploy, roll
// back, rotate keys, grow, shrink, replace a node, restore a backup, and migrate to PostgreSQL.
import { replaceUnflushed } from '@muster/base/files';
import { connect } from 'muster';
import { deepStrictEqual, rejects } from 'node:assert';
import { cpSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../simulation/random.ts';
import { ChaosError } from '../chaos-error.ts';
import type { Database } from '../queue/database.ts';
import type { Service } from './service.ts';
import type { WeekCluster } from './week-cluster.ts';

interface Scene {
  readonly weekCluster: WeekCluster;
  readonly service: Service;
  readonly random: Random;
  readonly database: Database;
  /** The address of the database. */
  readonly url: string;
  readonly tell: (text: string) => void;
}

interface Step {
  /** Callers may get errors. */
  readonly isFault?: boolean;
  /** Whether the step applies to this cluster. Default: it does. */
  fits?(weekCluster: WeekCluster): boolean;
  run(scene: Scene): Promise<void>;
}

/** The steps of the week-long test, in their order. */
export const steps: Readonly<Record<string, Step>> = {
  deploy: { run: ({ weekCluster }) => weekCluster.roll(weekCluster.second) },
  'roll-back': { run: ({ weekCluster }) => weekCluster.roll(weekCluster.first) },
  upgrade: {
    fits: (weekCluster) => weekCluster.hasEarlierBuild,
    run: ({ weekCluster }) => weekCluster.roll(weekCluster.second),
  },

  /** Reloads other jobs without a restart, and then the old ones. */
  release: {
    fits: (weekCluster) => !weekCluster.hasEarlierBuild,
    async run({ weekCluster, service }) {
      const before = readFileSync(weekCluster.release.jobs, 'utf8');
      for (const text of [`${before}export async function added() {}\n`, before]) {
        await weekCluster.reloadWith(weekCluster.release.jobs, text, '--rolling', '--watch=3000');
        const nodes = service.clusters.flatMap((cluster) => cluster.nodes());
        deepStrictEqual(new Set(nodes.map(({ release }) => release)).size, 1);
        for (const { jobs } of nodes) deepStrictEqual(jobs.includes('added'), text !== before);
      }
    },
  },

  secret: {
    fits: (weekCluster) => !weekCluster.hasEarlierBuild,
    async run({ weekCluster, weekCluster: { lab } }) {
      const [old, next] = [lab.secret, `${lab.secret}-next`];
      for (const text of [`${old}\nalso: ${next}`, `${next}\nalso: ${old}`, next]) {
        replaceUnflushed(lab.secretFile, text, 0o600);
        await pause(5_000); // Everybody follows the file, without a reload.
      }
      const nodes = weekCluster.listed.map((id) => lab.node(id).address);
      await rejects(connect({ nodes, secret: old, ...weekCluster.tlsOf('coordinator') }), { code: 'unauthorized' });
    },
  },

  /**
   * Replaces all certificates with those of another authority. The last reload only reaches nodes that use the new
   * ones.
   */
  certificates: {
    fits: (weekCluster) => 'tls' in weekCluster.tlsOf('coordinator'),
    async run({ weekCluster, weekCluster: { lab } }) {
      const [trusted, authority] = [join(lab.dir, 'trusted.pem'), await weekCluster.certify('renewed')];
      await weekCluster.reloadWith(trusted, readFileSync(trusted, 'utf8') + authority);
      cpSync(join(lab.dir, 'renewed'), join(lab.dir, 'certs'), { recursive: true });
      await weekCluster.muster('reload', '--all');
      await weekCluster.reloadWith(trusted, authority);
    },
  },

  grow: {
    async run({ weekCluster }) {
      await weekCluster.start('n3');
      // A node gets actors when it is a minute old.
      await pause(65_000);
      await weekCluster.muster('actors', 'rebalance');
    },
  },

  shrink: {
    fits: ({ listed }) => listed.length > 2,
    async run({ weekCluster, random }) {
      const id = random.pick(weekCluster.listed);
      await weekCluster.drain(id);
      weekCluster.list(weekCluster.listed.filter((other) => other !== id));
    },
  },

  /** A machine is lost with its disk, and an empty one takes its name. */
  replace: {
    isFault: true,
    async run({ weekCluster, weekCluster: { lab }, service, tell }) {
      const id = nodeWithState(service);
      const plain = [...service.users.values()].filter((user) => user.isPlain && user.node === id);
      await lab.killAll(id, `executors of ${id}`);
      rmSync(lab.dataDir(id), { recursive: true, maxRetries: 10 });
      await weekCluster.start(id);
      // Plain actors promise nothing beyond their last snapshot.
      for (const { ledger } of plain) ledger.acknowledged.clear();
      if (weekCluster.store !== undefined) return;
      const refused: string[] = [];
      const emptied: string[] = [];
      await service.each(async (user, name) => {
        if (!(await user.isRefused(`give-up ${id}`))) return;
        if ((user.node ?? id) !== id) throw new ChaosError(`It is refused, although its state was not on ${id}.`);
        refused.push(name);
        // A plain actor may continue from a copy that a move has left, which has the numbers of its user. So that user stays.
        if (user.isPlain) return;
        emptied.push(name);
        await user.close();
      });
      tell(`refused by name: ${refused.join(', ')}`);
      await weekCluster.muster('actors', 'give-up', id);
      await service.open(emptied);
    },
  },

  /** A node returns with an earlier copy of its disk, while the newer state is elsewhere. */
  restore: {
    isFault: true,
    async run({ weekCluster, weekCluster: { lab }, service }) {
      const id = nodeWithState(service);
      const [dir, backup] = [lab.dataDir(id), join(lab.dir, 'backup')];
      // A stopped node gives the copy of one moment, as the snapshot of a volume does.
      lab.stop(id);
      cpSync(dir, backup, {
        recursive: true,
        filter: (path) => !path.includes('/executors-') && !statSync(path).isSocket(),
      });
      lab.continue(id);
      await service.each((user) => user.audit());
      await weekCluster.drain(id);
      rmSync(dir, { recursive: true });
      renameSync(backup, dir);
      await weekCluster.start(id);
      if (weekCluster.store !== undefined) return;
      // Let callers hit the outdated state before the operator accepts it.
      await pause(5_000);
      await service.each((user) => user.isRefused(`accept ${id}`));
      await weekCluster.muster('actors', 'accept', id);
    },
  },

  migrate: {
    fits: ({ store }) => store === undefined,
    async run({ weekCluster, url }) {
      weekCluster.store = weekCluster.describe(url);
      await weekCluster.roll();
    },
  },

  outage: {
    isFault: true,
    fits: ({ store }) => store !== undefined,
    async run({ database }) {
      await database.stop();
      await pause(10_000);
      await database.start();
    },
  },

  /** All nodes stop, and continue from a backup of the logs in an empty store. */
  import: {
    isFault: true,
    fits: ({ store }) => store !== undefined,
    async run({ weekCluster, url }) {
      const backup = join(weekCluster.lab.dir, 'backup.jsonl');
      await Promise.all(weekCluster.listed.map((id) => weekCluster.drain(id)));
      await weekCluster.muster('actors', 'export', backup, '--logs', weekCluster.describe(url));
      await weekCluster.muster('actors', 'import', backup, '--logs', weekCluster.describe(url, 'restored'));
      weekCluster.store = weekCluster.describe(url, 'restored');
      await weekCluster.start(...weekCluster.listed);
      await weekCluster.muster('actors', 'accept', ...weekCluster.listed);
    },
  },
};

/** Picks a node that has state, since a fault on any other would prove nothing. */
function nodeWithState({ users }: Service): string {
  return String(users.get('account/0')?.node);
}
