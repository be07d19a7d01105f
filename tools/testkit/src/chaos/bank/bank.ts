// The bank workload of the chaos tests: durable accounts pay each other while nodes fail, and an audit reads the
// result.
import { connect, type Cluster } from 'muster';
import { ClusterError } from '@muster/rexi';
import { writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { History } from '../../history/history.ts';
import type { Booking, Transfer } from '../../scenario/bank.ts';
import type { Random } from '../../simulation/random.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { until } from '../process/wait.ts';
import type { BankStrike } from '../runs/scenario.ts';

const accounts = ['a', 'b', 'c', 'd', 'e', 'f'];
/** Transfers that are under way at a time. */
const tellers = 4;
/** Time in ms after which a message is given up. */
const timeout = 5_000;
/** Time in ms for the bank to work again after a fault. */
const patience = 90_000;

/** Writes the jobs module of the nodes. A node that is rolled back loads one without accounts. */
export function writeJobs(file: string, isRolledBack = false): void {
  const accounts = `export { account } from '${new URL('./jobs.js', import.meta.url).href}';\n`;
  writeFileSync(file, `export async function ping() {}\n${isRolledBack ? '' : accounts}`);
}

/**
 * The bank workload of a chaos test: a service that makes random transfers between accounts, and the faults that happen
 * meanwhile.
 */
export class Bank {
  /** The transfers and statements, which the rules of the simulation's checker read. */
  readonly history: History = new History(() => 0);
  readonly #note = this.history.observer('bank');
  readonly #lab: ChaosLab;
  readonly #jobs: string;
  readonly #random: Random;
  readonly #transfers: Map<string, Transfer> = new Map();
  #cluster!: Cluster;
  readonly #clusters: Cluster[] = [];
  #tellers: Promise<void>[] = [];
  #isOpen = true;
  #acknowledged = 0;
  #ended = 0;

  constructor(lab: ChaosLab, jobs: string, random: Random) {
    this.#lab = lab;
    this.#jobs = jobs;
    this.#random = random;
  }

  async begin(): Promise<void> {
    await this.#connect(this.#lab.addresses);
    this.#tellers = Array.from({ length: tellers }, (_, n) => this.#runTeller(this.#random.fork(n)));
    await this.#untilHealthy();
  }

  /** Injects one fault while transfers continue, and waits until they succeed again after it. */
  async strike(strike: BankStrike): Promise<void> {
    const lab = this.#lab;
    const id = this.#victim();
    if (strike === 'partition') {
      const heal = lab.partition('coordinator', id);
      // Once the node counts as lost, its accounts may be active on two nodes.
      const { address } = lab.proxy(id);
      const isUp = (): boolean =>
        this.#cluster.nodes().some((node) => node.address === address && ['up', 'suspect'].includes(node.state));
      await until(`${id} counts as lost`, () => !isUp(), patience);
      await this.#untilSomeEnd();
      heal();
    } else if (strike === 'unlist') {
      lab.timeline.note(id, 'fault', 'a service starts with a list that lacks it');
      await this.#connect(lab.addresses.filter((address) => address !== lab.proxy(id).address));
      await this.#untilSomeEnd();
      await this.#connect(lab.addresses);
    } else {
      if (strike === 'drain') lab.drain(id);
      else await lab.killAgent(id);
      await until(`${id} has ended`, () => lab.node(id).ending !== undefined, patience);
      if (strike === 'roll-back') await this.#rollBack(id);
      else await this.#untilSomeEnd();
      await lab.restartAgent(id);
    }
    await this.#untilHealthy();
  }

  /** Completes the transfers that were cut off, and takes the statements. Returns the sum of all balances. */
  async audit(): Promise<number> {
    this.#isOpen = false;
    await Promise.all(this.#tellers);
    const before = (await Promise.all(accounts.map((account) => this.#statement(account)))).flat();
    const credited = new Set(before.flatMap(({ id, amount }) => (amount > 0 ? [id] : [])));
    const acknowledged = new Set(this.history.events.map((event) => event['id']));
    for (const { id } of before.filter(({ id }) => !credited.has(id) && !acknowledged.has(id))) {
      const { to, amount } = this.#transfers.get(id) as Transfer;
      await this.#callWithRetry(to, 'deposit', { id, amount }, { idempotencyKey: id });
    }
    let sum = 0;
    for (const account of accounts) {
      const bookings = await this.#statement(account);
      this.#note('statement', { account, bookings });
      for (const { amount } of bookings) sum += amount;
    }
    return sum;
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    await Promise.all(this.#clusters.map((cluster) => cluster.close()));
    await Promise.all(this.#tellers);
  }

  /** Picks a node that has had accounts, since the others have nothing to lose. */
  #victim(): string {
    const nodes = [...this.#lab.nodes.values()];
    const used = nodes.filter((node) => node.lines('actor-up').length > 0);
    return this.#random.pick(used.length > 0 ? used : nodes).id;
  }

  async #rollBack(id: string): Promise<void> {
    writeJobs(this.#jobs, true);
    await this.#lab.restartAgent(id);
    writeJobs(this.#jobs);
    this.#lab.timeline.note(id, 'fault', 'it runs jobs without accounts');
    await this.#untilHealthy();
    await this.#lab.killAgent(id);
  }

  /** Connects a new service. It gets its nodes from an iterable, because an array would mean that no others exist. */
  async #connect(addresses: readonly string[]): Promise<void> {
    const nodes = {
      async *[Symbol.asyncIterator]() {
        yield addresses;
      },
    };
    const { secret } = this.#lab;
    const open = (): Promise<Cluster | false> => connect({ nodes, secret, minNodes: addresses.length }).catch(refused);
    this.#clusters.push((this.#cluster = await until('a service is connected', open, patience)));
  }

  async #runTeller(random: Random): Promise<void> {
    while (this.#isOpen) {
      const [from = '', to = ''] = random.shuffled(accounts);
      const transfer = { id: `t${this.#transfers.size}`, from, to, amount: 1 + random.int(100) };
      this.#transfers.set(transfer.id, transfer);
      try {
        await this.#cluster.actor('account', from).call('transfer', transfer, { timeout });
        this.#note('transferred', transfer);
        this.#acknowledged += 1;
      } catch {
        // It may have happened or not: the audit shows that.
        await pause(50);
      }
      this.#ended += 1;
      await pause(random.between(0, 20));
    }
  }

  async #untilSomeEnd(): Promise<void> {
    const goal = this.#ended + 2 * tellers;
    await until('transfers end in some way', () => this.#ended >= goal, patience);
  }

  /** Waits until all accounts answer and transfers succeed. */
  async #untilHealthy(): Promise<void> {
    await Promise.all(accounts.map((account) => this.#statement(account)));
    const goal = this.#acknowledged + 30;
    await until('transfers succeed', () => this.#acknowledged >= goal, patience);
  }

  #statement(account: string): Promise<Booking[]> {
    return this.#callWithRetry(account, 'statement') as Promise<Booking[]>;
  }

  async #callWithRetry(account: string, handler: string, args?: object, options: object = {}): Promise<unknown> {
    let last: unknown;
    const ask = (): Promise<{ value: unknown } | false> =>
      this.#cluster
        .actor('account', account)
        .call(handler, args, { timeout, ...options })
        .then(
          (value) => ({ value }),
          (error: unknown) => ((last = error), pause(100, false as const)),
        );
    const { value } = await until(`account ${account} answers`, ask, patience).catch((error: unknown) => {
      (error as Error).message += ` Its last error: ${String(last)}`;
      throw error;
    });
    return value;
  }
}

function refused(error: unknown): false {
  if (error instanceof ClusterError) return false;
  throw error;
}
