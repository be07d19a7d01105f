// Plugs actors into a node: answers the operator and wake-up requests about them, reports their log events and metrics,
// and takes part in reloads, drains and the shutdown.

import type { Registry } from '@muster/metrics';
import type { JobTraits, PartFacts } from '@muster/rexi';
import { ClusterError, movingMark, workHandler } from '@muster/rexi';
import type { Extension, Job, JobEntry, JobKind, Jobs, KeptState, Log, Session } from '@muster/worker/extension';
import {
  aSwitch,
  aText,
  defaultLimit,
  drained,
  fieldsOf,
  isRefused,
  limit,
  maxChildren,
  oneOf,
  overtimeOf,
  recordEvent,
  refusesLogs,
  refusesSnapshots,
  type EventTexts,
  type Places,
  whole,
} from '@muster/worker/extension';
import type { ActorsHost } from './agent/actors-options.ts';
import type { Actors } from './agent/actors.ts';
import { commandEntry } from './define/commands.ts';
import { type LazyActors, Messages } from './messages.ts';

const logged: EventTexts = new Map([
  ['actor-up', ['debug', 'an actor has started']],
  ['actor-crashed', ['warn', 'an actor has crashed', 'actor_crashed']],
  ['actor-gave-up', ['error', 'an actor has crashed too often, and is not restarted']],
  ['actor-over', ['debug', 'an actor has ended']],
  [
    'actors-share',
    [
      'warn',
      "all executors are in use, so further actors of this kind share a process; give it isolation: 'shared', or 'exclusive' to refuse them",
    ],
  ],
  ['actor-unchecked', ['warn', 'an actor begins anew, although a store cannot say whether it has earlier state']],
  ['actor-stays', ['error', 'an idle actor stays in memory, because its snapshot fails']],
  ['snapshot-lost', ['warn', 'a snapshot of an actor could not be stored; the previous one is kept']],
  ['snapshots-stay', ['info', 'no other node has taken the snapshots of actors; keep the data of this node']],
  ['message-waits', ['warn', 'a message of an actor cannot be delivered, and is kept']],
  [
    'message-failed',
    [
      'error',
      'a reminder or message of an actor has failed after it saved changes, and is kept; see "muster actors failed"',
    ],
  ],
  [
    'too-many-failed',
    ['error', 'an actor has no room for more failures, so its reminders and messages wait; see "muster actors failed"'],
  ],
  ['reminder-failed', ['warn', 'a reminder of an actor has failed']],
  ['relay-stuck', ['warn', 'this copy cannot reach the others through the table relay, and keeps trying']],
  [
    'copy-lapsed',
    ['warn', 'this copy could not tell the others that it lives, and stops or suspends the handlers of its actors'],
  ],
  [
    'copy-struck-off',
    ['warn', 'other copies have taken over the actors of this one; changes since their last snapshots are lost'],
  ],
  [
    'field-lacked',
    [
      'warn',
      'an actor has made NaN in a field that its stored state lacked: `init` is only for new actors, so give the field a default where it is read, as in `(state.points ?? 0) + 1`, or raise `version` and use `migrate`',
    ],
  ],
  ['actor-said', ['warn', 'an actor reported a problem']],
  ['queue-said', ['warn', 'a queue reported a problem']],
  ['queued-job-failed', ['error', 'a background job has failed for good']],
]);

/** Messages, and the commands that read or change state. */
const usesState: ReadonlySet<string | undefined> = new Set([undefined, 'link', 'read', 'list', 'delete', 'wake']);

interface Around {
  readonly jobs: Jobs;
  readonly log: Log;
  readonly metrics: Registry;
  /** Default: all state lasts. */
  readonly places?: Places;
}

/** Adds actors to a node. Their code, in agent/, is loaded when the jobs module or a request needs it. */
export class ActorExtension implements Extension, LazyActors {
  loaded: Actors | undefined;
  readonly messages: Messages;
  readonly #jobs: Jobs;
  readonly #places: Places;
  readonly #log: Log;
  readonly #kind: JobKind;
  readonly #open: () => Actors | Promise<Actors>;
  /** The warnings that were given, with their kinds. */
  readonly #seen: Set<string> = new Set();
  #loading: Promise<Actors> | undefined;

  readonly requests: NonNullable<Extension['requests']> = {
    'actors-due': (_peer, read) => {
      const fields = { max: whole(1, 1_000), standsBy: aSwitch, waitMs: whole(0, 1_000) };
      const { max = 16, standsBy = false, waitMs = 0 } = fieldsOf(read(), fields);
      return this.#use((actors) => actors.due(max, { standsBy, waitMs }));
    },
    'node-actors': (_peer, read) => {
      const fields = { limit, kind: aText, search: aText, after: aText };
      const { limit: max = defaultLimit, kind, search, after } = fieldsOf(read(), fields);
      if (search !== undefined && this.loaded !== undefined) return this.loaded.search({ search, after, limit: max });
      const all = this.loaded?.facts(kind) ?? [];
      return { actors: all.slice(0, max), more: Math.max(0, all.length - max) };
    },
    'node-failed-messages': async (_peer, read) => {
      const { limit: max = defaultLimit, kind, key } = fieldsOf(read(), { limit, kind: aText, key: aText });
      const { messages, live } = await this.#use((actors) => actors.failed(kind, key));
      return {
        messages: messages.slice(0, max),
        more: Math.max(0, messages.length - max),
        live: live.slice(0, max),
      };
    },
    'resolve-failed': async ({ id }, read) => {
      const fields = {
        kind: aText,
        key: aText,
        do: oneOf('repeat', 'discard'),
        number: whole(0, Number.MAX_SAFE_INTEGER),
      };
      const { kind, key, do: what, number } = fieldsOf(read(), fields);
      if (kind === undefined || key === undefined || what === undefined)
        throw new ClusterError('bad_options', 'Name "kind" and "key", and "do": repeat or discard.');
      const resolved = await this.#use((actors) => actors.resolveFailed(kind, key, { do: what, number }));
      this.#jobs.port.note('operator', { by: id, did: what, actor: `${kind}/${key}`, resolved });
      return { resolved };
    },
  };

  readonly state: KeptState = {
    name: 'actors',
    // The node may hold the logs of a kind that its module no longer has.
    handOver: (drain) => this.#use((actors) => actors.handOver(drain)),
    isOwed: () => this.loaded?.owesSnapshots === true,
    save: () => this.#use((actors) => actors.close()),
    close: () => {
      if (!this.messages.isLenient) this.messages.hurry();
      return this.loaded?.shutDown() ?? this.#ifLoading((actors) => actors.shutDown());
    },
    abandon: () => this.loaded?.abandon(),
  };

  constructor({ jobs, log, metrics, places = {} }: Around, open: (host: ActorsHost) => Actors | Promise<Actors>) {
    const { clock, executors, port } = (this.#jobs = jobs);
    this.#places = places;
    this.#log = log;
    this.messages = new Messages(jobs, this);
    this.#kind = { host: this.messages };
    const counters = new Map([
      ['actor-crashed', metrics.counter('muster_actor_crashes_total')],
      ['snapshot-lost', metrics.counter('muster_snapshots_lost_total')],
    ]);
    metrics.observed('muster_actors', () => (this.loaded?.all ?? []).map(({ kind, phase }) => [kind, phase, 1]));
    metrics.observed('muster_actor_messages_waiting', () =>
      (this.loaded?.all ?? []).map(({ kind, waiting }) => [kind, waiting]),
    );
    const host: ActorsHost = {
      clock,
      executors,
      sessions: () => port.sessions(),
      nextTask: () => jobs.admission.nextTask(),
      // Actors only hand back the jobs that `Messages` gave them.
      answer: (job, down) => this.messages.answer(job as Job, down),
      fail: (job, { code, detail = '', text: message }) => this.messages.fail(job as Job, { code, detail, message }),
      note: (event, facts) => {
        port.note(event, facts);
        const kind = String(facts['actor']).split('/', 1).join();
        counters.get(event)?.of(kind).add();
        if (event === 'field-lacked') {
          if (this.#seen.has(`${event} ${kind}`)) return;
          this.#seen.add(`${event} ${kind}`);
        }
        recordEvent(log, event, facts, logged);
      },
    };
    this.#open = () => open(host);
  }

  /** Whether the jobs module declares state that this node refuses. */
  get lacksDataDir(): boolean {
    return [...this.#jobs.executors.jobs.values()].some((entry) => isRefused(this.#places, entry));
  }

  /**
   * Throws if a job needs lasting state on a node with a temporary data directory. The commands of a log search pass,
   * so that the caller gets this refusal.
   */
  expectLasting(entry: JobEntry): void {
    const { temporary } = this.#places;
    if (temporary === undefined) return;
    const order = entry.actor?.order;
    const handler = entry.name.slice(entry.name.lastIndexOf('.') + 1);
    if (temporary.acceptsJobs && entry.actor?.rules.claimMs !== undefined && ['add', workHandler].includes(handler))
      return;
    const bringsLogs = (order === 'take' || order === 'batch') && refusesLogs(this.#places);
    if (bringsLogs || (usesState.has(order) && isRefused(this.#places, entry)))
      throw new ClusterError('bad_options', temporary.refusal, { detail: 'dataDir' });
  }

  /** Whether the jobs module has actors. Queues count as actors. */
  get isNeeded(): boolean {
    return [...this.#jobs.executors.jobs.values()].some(({ actor }) => actor !== undefined);
  }

  /** @throws ClusterError `bad_options` for a store that cannot be used; `unavailable` if the code cannot be loaded */
  load(): Promise<Actors> {
    return (this.#loading ??= this.#load());
  }

  async #load(): Promise<Actors> {
    try {
      const opened = this.#open();
      return (this.loaded = opened instanceof Promise ? await opened : opened);
    } catch (cause) {
      if (cause instanceof ClusterError) throw cause;
      throw new ClusterError('unavailable', `The code of actors cannot be loaded; restart the node. ${String(cause)}`, {
        cause,
      });
    }
  }

  #use<T>(work: (actors: Actors) => Promise<T>): Promise<T> {
    return this.loaded === undefined ? this.load().then(work) : work(this.loaded);
  }

  async #ifLoading(work: (actors: Actors) => Promise<void>): Promise<void> {
    await this.#loading?.then(work, () => undefined);
  }

  kindOf(entry: JobEntry | undefined): JobKind | undefined {
    return entry?.actor === undefined ? undefined : this.#kind;
  }

  entryOf(job: string): JobEntry | undefined {
    return commandEntry(job, this.#jobs.executors.jobs.values());
  }

  sessionEnded(session: Session): void {
    this.messages.sessionEnded(session);
  }

  /** Tells coordinators which kinds have snapshots that move. */
  announced(): JobTraits[] {
    const kinds = refusesSnapshots(this.#places) ? [] : (this.loaded?.movingKinds ?? []);
    const traits = { stream: true, idempotent: false, resumable: false, ranged: false };
    return kinds.map((kind) => ({ name: kind + movingMark, ...traits }));
  }

  get parts(): PartFacts[] {
    const actors = this.loaded?.facts() ?? [];
    if (actors.length === 0) return [];
    const children = actors.slice(0, maxChildren).map(({ kind, key, phase, restarts, cause }) => ({
      id: `${kind}/${key}`,
      state: phase,
      restarts,
      ...(cause !== undefined && { cause }),
    }));
    return [{ id: 'actors', state: 'running', restarts: 0, children, more: actors.length - children.length }];
  }

  async prepare(): Promise<void> {
    if (this.isNeeded) await this.load();
  }

  reloaded(): void {
    this.loaded?.renew();
    this.warnOfRefusal();
  }

  /** Logs the refusal, since schedules and reminders have no caller who would get the error. */
  warnOfRefusal(): void {
    const { temporary } = this.#places;
    if (temporary !== undefined && this.lacksDataDir) this.#log.write('warn', temporary.refusal);
  }

  draining(ms: number): void {
    this.messages.drainEnd = Math.min(this.messages.drainEnd ?? Infinity, this.#jobs.clock.now() + ms);
    this.loaded?.drain(ms);
  }

  drainEnded(): void {
    const { clock, constants, table, termination } = this.#jobs;
    clock.after(overtimeOf(constants), () => {
      this.state.abandon();
      for (const job of table.all) if (this.messages.outlastsDrain(job)) termination.end(job, drained, 0);
    });
    this.messages.hurry();
  }

  closed(): Promise<void> {
    return this.#ifLoading((actors) => actors.closeStores());
  }
}
