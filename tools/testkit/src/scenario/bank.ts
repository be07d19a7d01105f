// The simulation's scenario `bank`: scripted durable accounts, random transfers between them, and the final audit.
import { ValueCodec } from '@muster/rexi';
import type { Script, Step } from '../scripted/script.ts';
import { asksFor } from '../scripted/child-steps.ts';
import { rulesOf } from '@muster/actor/node';
import type { SimCoordinator } from '../machines/sim-coordinator.ts';
import { Caller } from './request.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

export interface Transfer {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** One side of a transfer. The amount of a debit is negative. */
export type Booking = Pick<Transfer, 'id' | 'amount'>;

const codec = new ValueCodec();
const rules = rulesOf('account', {
  durable: true,
  throws: 'reply',
  idleMs: 3_000,
  restart: { maxRestarts: 20, withinMs: 1_000 },
});

/** All are concurrent, because two accounts may pay each other at the same time. */
const message = (steps: Script['steps']): Script => ({
  actor: { kind: 'account', concurrent: true, rules },
  lane: 'actors',
  steps,
});

/** The reference comes first, as the rules about log entries expect. */
function record(ref: string, ...bookings: Booking[]): Step {
  return { do: 'ask', aside: true, operation: 'record', payload: codec.pack([ref, ...bookings]), next: () => [] };
}

/** Accounts that may be overdrawn. They do not deduplicate, so a message that runs twice shows in the statements. */
export const bankJobs: Readonly<Record<string, Script>> = {
  account: { isolation: 'shared', replays: true, steps: [{ do: 'hang' }] },
  'account.transfer': message(({ ref, args }) => {
    const { id, to, amount } = args as Transfer;
    const actor = { kind: 'account', key: to };
    return [
      record(ref, { id, amount: -amount }),
      asksFor({ verb: 'actor.call', actor, job: 'deposit', args: { id, amount } }, ({ is }) => [
        is === 'value' ? { do: 'end', value: ref } : { do: 'fail', message: 'the deposit has failed' },
      ]),
    ];
  }),
  'account.deposit': message(({ ref, args }) => [record(ref, args as Booking), { do: 'end', value: ref }]),
  // It writes, because an outdated activation may answer a message that only reads.
  'account.statement': message(({ ref, recorded }) => [
    record(ref),
    { do: 'end', value: recorded.flatMap((list) => (codec.unpack(list) as unknown[]).slice(1)) },
  ]),
};

const accounts = ['a', 'b', 'c', 'd', 'e'];
/** Allowed results of a transfer. `unknown_job`: all nodes that its coordinator reaches were rolled back. */
const expected = ['complete', 'job_failed', 'executor_lost', 'unavailable', 'maintenance', 'unknown_job'];
/** Average time between two transfers in ms. */
const every = 500;
/** Time in ms after which a transfer or a statement is given up. */
const timeout = 10_000;

/** Random transfers between durable accounts: one account records the debit, and calls the other. */
export function bank(life: CoordinatorRun): void {
  const { coordinator, random, note } = life;
  const caller = new Caller(coordinator.process, note);
  const ask = (): void => {
    const request = life.next();
    const [from = '', to = ''] = random.shuffled(accounts);
    const transfer: Transfer = { id: `t${request}`, from, to, amount: 1 + random.int(100) };
    void caller.call({ request, kind: 'transfer', job: 'account.transfer', parts: 1, count: 1, expected }, async () => {
      const ref = await coordinator.cluster.actor('account', from).call('transfer', transfer, { timeout });
      note('transferred', { ...transfer });
      return ref;
    });
  };
  const goOn = (): void => repeat(life, every, ask);
  void coordinator.cluster.whenUp(1).then(goOn, goOn);
}

/** Asks each account for its bookings until it answers. */
export async function audit(coordinator: SimCoordinator, note: CoordinatorRun['note']): Promise<void> {
  const read = async (account: string): Promise<void> => {
    note('audit', { account });
    while (!coordinator.closed) {
      try {
        const bookings = await coordinator.cluster.actor('account', account).call('statement', undefined, { timeout });
        return note('statement', { account, bookings });
      } catch (error) {
        note('audit', { account, error: String(error) });
        await new Promise<void>((resolve) => void coordinator.process.clock.after(1_000, resolve));
      }
    }
  };
  await Promise.all(accounts.map(read));
}
