import { Cluster } from 'muster';
import { internals as coordinator } from '@muster/coordinator/testing';
import type { Planted } from './breaking.ts';
import { override, swap } from './breaking.ts';

const { Cover, JobTimes, Session } = coordinator;

/**
 * Bugs in which replicas are asked, and which one answers for a shard. They are planted to test the simulation's
 * checker.
 */
export const bugsOfShards: readonly Planted[] = [
  {
    name: 'lost-range-is-forgotten',
    breaks: 'If a replica is lost, other replicas answer for its range, or the range is reported as missing.',
    plant: () => swap(Cover.prototype, 'failed', () => () => []),
  },
  {
    name: 'range-counts-twice',
    breaks: 'If shards overlap, exactly one of them answers for each hash.',
    plant: () => swap(Cover.prototype, 'ready', () => (askedRange) => [{ do: 'start', askedRange }]),
  },
  {
    name: 'quorum-of-any-answers',
    breaks: 'All answers of a quorum are equal.',
    plant: () =>
      override(Cluster.prototype, 'quorum', (real, job, args, options) => {
        return real(job, args, { ...options, digest: () => 0 });
      }),
  },
  {
    name: 'unlimited-hedges',
    breaks: 'Only a limited share of the requests is hedged.',
    plant: () => swap(JobTimes.prototype, 'spend', () => () => true),
  },
  {
    name: 'exclusive-retry-too-early',
    breaks: 'An exclusive job starts again only when its first attempt is surely dead.',
    plant: () => swap(Session.prototype, 'whenSurelyDead', () => () => Promise.resolve()),
  },
];
