// The chaos scenarios in which jobs go through a queue while its parts fail.
import type { QueueStrike, Scenario } from './scenario.ts';

const same = { steps: [], expect: { dead: 'any', within: 0 } } as const;
const all: readonly QueueStrike[] = [
  ...(['agent', 'runner', 'executors', 'queue', 'node', 'service'] as const).flatMap(
    (whom) => [`kill ${whom}`, `stop ${whom}`] as const,
  ),
  'drain node',
  'cut node',
  'cut owner',
];

/** Scenarios in which jobs go through a queue. */
export const queueRows: readonly Scenario[] = [
  {
    name: 'queue-lmdb',
    says: 'all parts of a queue are killed, stopped and cut off; no accepted job is lost, and no attempts of a job or a key overlap',
    queue: { log: 'lmdb', strikes: all },
    needs: 'lmdb',
    ...same,
  },
  {
    name: 'queue-postgres',
    says: 'the same with the log in PostgreSQL, which is killed, stopped and cut off too',
    queue: { log: 'postgres', strikes: [...all, 'kill database', 'stop database', 'cut database'] },
    needs: 'postgres',
    ...same,
  },
  {
    name: 'queue-copies',
    says: 'three copies of a service that share only PostgreSQL are restarted in turn, killed and cut off from it; the same must hold',
    queue: {
      log: 'postgres',
      copies: 3,
      strikes: [
        'restart copies',
        'kill owner',
        'kill node',
        'kill queue',
        'stop agent',
        'cut owner',
        'cut node',
        'kill database',
      ],
    },
    needs: 'postgres',
    ...same,
  },
  {
    name: 'queue-killed',
    says: 'the process of a queue is killed, and a service; the same must hold',
    queue: { log: 'lmdb', strikes: ['kill queue', 'kill service'], planted: 'forgetful' },
    bug: 'the queue forgets, after a crash, what was added since its last snapshot',
    needs: 'lmdb',
    ...same,
  },
  {
    name: 'queue-cut-off',
    says: 'a node that runs queued jobs is cut off; the same must hold',
    queue: { log: 'lmdb', strikes: ['cut node'], planted: 'hasty' },
    bug: 'the queue takes the jobs of a silent node back before they are dead',
    needs: 'lmdb',
    ...same,
  },
];
