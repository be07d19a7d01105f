// `queue()`, which declares a queue in a jobs module. It builds the durable actor whose state is the queue's `Table`,
// and whose handlers pass messages to `QueueActivation`.
import { badOptions, shown } from '@muster/base';
import { logging, ownActor, type Logging } from '@muster/actor/builtin';
import {
  actorKey,
  giveHandler,
  takeHandler,
  workHandler,
  type GiveAnswer,
  type GiveQuestion,
  type Handlers,
} from '../protocol.ts';
import type { Fact } from '../state/facts.ts';
import { restoreInto, snapshotOf, type Snapshot } from '../state/snapshot.ts';
import { Table } from '../state/table.ts';
import { settingsOf, type QueueOptions } from './declaration.ts';
import { QueueActivation, type ActorContext, type Declared } from './activation.ts';
import { loadSmall, unload } from './memory.ts';

/** A queue, exported from a jobs module. `cluster.queue(NAME)` reaches it. */
export interface QueueDeclaration {
  /** Only for type inference. Does not exist at run time. */
  readonly '~queue'?: true;
}

/** The state of the actor. */
class State {
  readonly table: Table;
  readonly #declared: Declared;
  readonly #ctx: ActorContext;
  #activation: QueueActivation | undefined;
  #isReplayed = false;

  constructor(declared: Declared, ctx: ActorContext) {
    if (ctx.key !== actorKey) throw badOptions(`"${declared.name}" is a queue; use cluster.queue('${declared.name}').`);
    this.table = new Table(declared.settings);
    this.#declared = declared;
    this.#ctx = ctx;
  }

  /** Created at the first message, because nothing can be recorded while the log is replayed. */
  get activation(): QueueActivation {
    this.#isReplayed = true;
    return (this.#activation ??= new QueueActivation(this.table, this.#declared, this.#ctx));
  }

  /** Each decision builds on the one before, so the table has new facts before they are recorded. */
  apply(facts: readonly Fact[]): void {
    if (!this.#isReplayed) for (const fact of facts) this.table.apply(fact);
    if (this.#ctx.logged !== undefined) unload(this.table, facts, this.#ctx.logged);
  }

  snapshot(): Snapshot | undefined {
    if (!this.table.isWorthSnapshot) return undefined;
    this.table.logged = 0;
    this.table.hasLeftovers = false;
    const { logged } = this.#ctx;
    return snapshotOf(this.table, logged && ((parts) => logged.join(parts)));
  }

  async close(): Promise<void> {
    await this.#activation?.close();
  }
}

const handlers: {
  readonly [Name in keyof Handlers]: (
    state: State,
    message: Parameters<Handlers[Name]>[0],
    ctx: { readonly signal: AbortSignal },
  ) => Promise<ReturnType<Handlers[Name]>>;
} = {
  add: async ({ activation }, message) => activation.add(message),
  ask: async ({ activation }, question, { signal }) => {
    if (question.op === 'stats') return activation.stats();
    if (question.op === 'add') return activation.add(question);
    return activation.about('id' in question ? question.id : undefined, () => activation.owner.ask(question, signal));
  },
  watch: async ({ activation }, message, { signal }) =>
    activation.about(message.id, () => activation.owner.watch(message, signal)),
  value: async ({ activation }, message) => activation.value(message),
  end: async ({ activation }, ended) => activation.end(ended),
  [workHandler]: async ({ activation }, message, { signal }) => activation.work(message, signal),
};

/**
 * Declares a queue of background jobs. Export it from your jobs module: its name is that of the export, and every node with that module works
 * it off.
 * @example
 * export const uploads = queue({ perKey: { concurrency: 1 } });
 * // In a service: await cluster.queue('uploads').jobs.thumbnail.add({ file }, { key: customer });
 * @throws ClusterError `bad_options`
 */
export function queue(options: QueueOptions = {}): QueueDeclaration {
  return declare(options, undefined);
}

function declare(options: QueueOptions, renamedTo: string | undefined): QueueDeclaration {
  const declared: Declared = { options, settings: settingsOf(options), renamedTo, name: '', jobs: [] };
  const { renamedFrom, schedules: _, ...inherited } = options;
  const all = {
    ...handlers,
    ...(renamedFrom && {
      [takeHandler]: ({ activation }: State, jobs: GiveAnswer['jobs']) => activation.takeOver(jobs),
    }),
    ...(renamedTo && {
      [giveHandler + renamedTo]: ({ activation }: State, question: GiveQuestion) => activation.handover.give(question),
    }),
  } as typeof handlers;
  const actor = ownActor({
    concurrent: Object.keys(all),
    idleMs: 'never',
    // A new owner must answer before the jobs of the other copies lose their lease.
    [Symbol.for('muster.actor.claim')]: Math.min(Math.ceil(declared.settings.lease / 3), 5_000),
    // A caller that dies must not crash the queue of all others.
    finishMs: 30_000,
    // An error in its own code may have damaged the state, which a restart reads from the log.
    throws: 'crash',
    startMs: 300_000,
    snapshotMs: 5_000,
    init: (_: string, ctx: ActorContext) => new State(declared, ctx),
    apply: (state: State, facts: readonly Fact[]) => state.apply(facts),
    snapshot: (state: State) => state.snapshot(),
    [logging]: {
      fields: ['bytes', 'result'],
      outline: ({ table }, join): Snapshot => ({ ...snapshotOf(table, join), logged: table.logged }),
    } satisfies Logging<State>,
    async restore(_: string, snapshot: Snapshot, ctx: ActorContext) {
      const state = new State(declared, ctx);
      restoreInto(state.table, await loadSmall(snapshot));
      return state;
    },
    terminate: (state: State) => state.close(),
    handlers: all,
  });
  return Object.freeze({
    ...actor,
    [Symbol.for('muster.queue')]: (name: string, jobs: readonly string[]) => onLoad(declared, name, jobs),
    [Symbol.for('muster.queue.former')]: (name: string) => renamedFrom?.map((old) => [old, declare(inherited, name)]),
  });
}

/**
 * Called when the node has loaded the module. Checks that the jobs which the options name exist.
 * @throws ClusterError `bad_options`
 */
function onLoad(declared: Declared, name: string, jobs: readonly string[]): void {
  Object.assign(declared, { name, jobs });
  const { renamedJobs, onFailed, schedules } = declared.settings;
  const onFailures = [onFailed, ...Array.from(schedules.values(), ({ job }) => job.retrying?.onFailed)];
  for (const [option, names] of Object.entries({ renamedJobs: [...renamedJobs.values()], onFailed: onFailures }))
    for (const job of names)
      if (job !== undefined && !jobs.includes(job))
        throw badOptions(
          `${option} of the queue "${name}" leads to the job ${shown(job)}, which the module does not export.`,
        );
  for (const [schedule, { job }] of schedules)
    if (!jobs.includes(job.job))
      throw badOptions(
        `The schedule "${schedule}" of the queue "${name}" names the job ${shown(job.job)}, which the module does not export.`,
      );
}
