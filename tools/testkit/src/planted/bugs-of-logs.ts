// Planted bugs, which test the simulation's checker: mistakes in how durable actors write and find their logs.
import { Journal, Rosters } from '@muster/actor/testing';
import { MemoryBackend, readRecord } from '@muster/log';
import type { Planted } from './breaking.ts';
import { fix, override, swap } from './breaking.ts';

const showsIn = { scenario: 'bank' } as const;

/** The search for a log ignores the nodes that are in doubt for this reason. */
function noDoubt(reason: string): () => void {
  return override(Rosters.prototype, 'doubts', (real, kind, heard) => {
    return real(kind, heard).filter(({ why }) => why !== reason);
  });
}

/** Bugs in the logs of durable actors. */
export const bugsOfLogs: readonly Planted[] = [
  {
    name: 'append-not-fenced',
    breaks: 'An append is refused if it does not follow the last record.',
    plant: () =>
      swap(
        MemoryBackend.prototype,
        'append',
        (real) =>
          async function append(this: MemoryBackend, log, record, { first, last }) {
            const newest = await this.newest(log);
            const end = newest === undefined ? 0 : readRecord(newest).last;
            return real.call(this, log, record, { first: end + 1, last: end + 1 + last - first });
          },
      ),
  },
  {
    name: 'reply-before-the-log',
    breaks: 'A durable actor replies only after the log has stored all its earlier records.',
    plant: () => fix(Journal.prototype, 'isSaved', () => true),
  },
  {
    name: 'call-before-the-log',
    breaks: 'A request of a durable actor leaves only after the log has stored all its earlier records.',
    showsIn,
    plant: () => swap(Journal.prototype, 'whenOwned', () => (run) => run()),
  },
  {
    name: 'unlisted-node-has-no-logs',
    breaks: 'An actor does not begin anew while a node that may have its log is missing from the list.',
    showsIn,
    plant: () => noDoubt('unlisted'),
  },
  {
    name: 'silent-node-has-no-logs',
    breaks: 'An actor does not begin anew while a node that may have its log does not answer.',
    showsIn,
    plant: () => noDoubt('silent'),
  },
  {
    name: 'rolled-back-node-has-no-logs',
    breaks: 'A node answers for its logs, even if its jobs no longer have their kind.',
    showsIn,
    plant: () =>
      override(Rosters.prototype, 'ask', async (real, order, name, node, args) => {
        const heard = await real(order, name, node, args);
        const hasKind = [...node.jobs.keys()].some((job) => job.startsWith(`${name.kind}.`));
        return heard.reason === 'here' && !hasKind ? { ...heard, reason: 'none' } : heard;
      }),
  },
];
