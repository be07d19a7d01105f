// A service process of the queue workload: it adds jobs when the test tells it to, and notes the queue's answers.
import { connect } from 'muster';
import { type ConnectOptions } from '@muster/coordinator';
import { QueueError, type AddOptions } from '@muster/queue';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '../../simulation/random.ts';
import type { Work } from './jobs.ts';
import { note } from './notes.ts';

export interface ServiceCommand {
  readonly cluster: ConnectOptions;
  readonly queue: string;
  readonly seed: string;
  /** The job of a user, in place of those of the run. */
  readonly own: { readonly job: string; readonly args: unknown } | undefined;
}

/** Add this many short jobs, and perhaps some that make trouble. */
export interface Portion {
  readonly count: number;
  readonly isHard: boolean;
}

process.on('disconnect', () => process.exit());
const [order] = (await once(process, 'message')) as [ServiceCommand];
const random = new Random(order.seed);
const queue = (await connect(order.cluster)).queue(order.queue);
let unanswered = 0;
/** The number of unfinished troublesome jobs. They cost processes, so a slow machine gets fewer. */
const hard = { long: 0, short: 0 };

async function add(job: string, args: unknown, options: AddOptions, then?: 'cancel' | 'wait'): Promise<void> {
  try {
    unanswered += 1;
    const { id } = await queue.add(job, args, options).finally(() => (unanswered -= 1));
    note({ do: 'added', id });
    if (then === undefined) return;
    if (then === 'cancel') {
      await pause(random.between(0, 2_000));
      note({ do: 'cancel', id });
      await queue.cancel(id);
    } else await queue.result(id);
    note({ do: 'over', id });
  } catch (error) {
    // The ledger judges what has become of the job.
    if (!(error instanceof QueueError)) throw error;
  }
}

/**
 * Adds a troublesome job, and a second job with the same key, which starts as soon as the queue believes the first
 * dead.
 */
function addHard(kind: keyof typeof hard, does: NonNullable<Work['does']>, ms: number): void {
  if (hard[kind] >= (kind === 'long' ? 3 : 1)) return;
  hard[kind] += 1;
  const key = `${kind}-${random.int(2 ** 30)}`;
  const job = ['spin', 'hang', 'fork'].includes(does) ? 'exclusive' : 'shared';
  const options = { key, attempts: 100, ...(does === 'hang' && { timeout: 3_000 }) };
  const then = job === 'exclusive' && random.chance(0.4) ? 'cancel' : 'wait';
  void add(job, { does, until: Date.now() + ms }, options, then).finally(() => (hard[kind] -= 1));
  void add('shared', {}, { key });
}

process.on('message', ({ count, isHard }: Portion) => {
  const { own } = order;
  if (unanswered > (own === undefined ? 500 : 20)) return;
  for (let at = 0; at < count; at += 1) {
    const key = random.chance(0.5) ? `key-${random.int(own === undefined ? 200 : 4)}` : undefined;
    if (own !== undefined) void add(own.job, own.args, { key }, random.chance(0.05) ? 'cancel' : 'wait');
    else void add('shared', random.chance(0.02) ? { does: 'throw' } : {}, { key, attempts: 100 });
  }
  if (!isHard || own !== undefined) return;
  addHard('long', 'wait', random.between(15_000, 30_000));
  addHard(
    'short',
    random.pick(['spin', 'throw', 'later', 'hang', 'fork', 'scatter'] as const),
    random.between(0, 3_000),
  );
});
