// The coordinator's side of `ctx.cluster`. `Children` receives the `ask` messages of running jobs, runs each request as
// a `ChildRequest`, and sends the answers, in chunks if they are large. It also has deadlocks between actors broken,
// and sends the `atClose` messages that jobs have registered.
import type { Clock } from '@muster/base';
import { ClusterError, isObject, ProtocolError, within } from '@muster/base';
import type { Ask, Caller, ChildAsk, ChildBegin, Constants, RefHook } from '@muster/rexi';
import { ancestorHandler, childVerbs, CloseCode, errorHook, gatheredCodec, maxStreams, ValueCodec } from '@muster/rexi';
import { passingSole } from '@muster/store';
import type { ActorName, ActorSender } from '../contract/actor-name.ts';
import type { RequestOptions } from '../contract/options.ts';
import type { MapFollower } from '../hub/map-follower.ts';
import type { ChildArgs } from '../request/request-spec.ts';
import { staysInOrder } from '../session/casts.ts';
import type { ChildReply } from '../session/job-streams.ts';
import { JobStreams } from '../session/job-streams.ts';
import type { ClusterNode } from '../session/node.ts';
import { ReleasePin } from '../session/release-pin.ts';
import { ChildRequest } from './child-request.ts';
import { breakCycles, waitsFor } from './cycles.ts';
import { Descendants, whenDead } from './descendants.ts';
import type { IsLeaving, Parent } from './parents.ts';
import { nameOf, Parents } from './parents.ts';
import { Unawaited } from './unawaited.ts';

export interface ChildrenOptions {
  /** The cluster handle that started the jobs. It runs their requests. */
  readonly caller: Caller;
  readonly actor: (name: ActorName) => ActorSender;
  readonly isLeaving: IsLeaving;
  /** For the objects in values and rows. */
  readonly refs: RefHook;
  readonly drop: (key: string) => Promise<void>;
  readonly clock: Clock;
  readonly constants: Constants;
  readonly maps: Pick<MapFollower, 'first' | 'checkFor'>;
}

/**
 * Milliseconds after which a wait is checked for cycles. Most waits are over by then and cost no search. And a handler that
 * does not await its request has time to return.
 */
const cycleCheckMs = 250;

/** Bytes of an `answer` beside its head and body, at most. */
const answerBytes = 32;

/** How long a closing coordinator waits for the answers to `atClose` messages, in ms. */
const lastMessagesMs = 5_000;
/** The most `atClose` messages that are kept for one job. The newest ones stay. */
const maxLastMessages = 64;

const nothing = new Uint8Array(0);

/**
 * Runs requests that jobs make. They are requests of the same coordinator, with its references, guardian and sessions.
 * So they end with the coordinator, a job needs no secret, and they end when the job does, except for messages that it has not awaited.
 */
export class Children {
  readonly #options: ChildrenOptions;
  /** The codec for data that must fit into one value. */
  readonly #single: ValueCodec;
  readonly #gathered: ValueCodec;
  readonly #marking: ValueCodec;
  readonly #parents: Parents;
  readonly #unawaited: Unawaited;
  /** The `atClose` messages of running jobs, by their ids. */
  readonly #lastMessages: Map<Parent, Map<number, () => Promise<unknown>>> = new Map();
  #isClosing = false;
  #waits = 0;

  constructor(options: ChildrenOptions) {
    this.#options = options;
    this.#parents = new Parents(options.isLeaving, options.clock);
    this.#unawaited = new Unawaited(options.clock);
    this.#single = new ValueCodec({ refs: errorHook(options.refs) });
    this.#gathered = gatheredCodec(options.refs);
    this.#marking = gatheredCodec(passingSole(options.refs));
  }

  /** Whether a close would cut off a handler between its requests, or drop a message that nobody awaits. */
  get hasOpenMessages(): boolean {
    return this.#parents.areFinishing || !this.#unawaited.isEmpty;
  }

  /** Handles a message of a job. @throws ProtocolError for an invalid message */
  handle(node: ClusterNode, { counter, id, head, body }: Ask): void {
    // Nobody holds this result any more. If the drop fails, it ends with its session.
    if (id === 0) return void this.#options.drop(String(this.#single.unpack(head))).catch(() => {});
    const sent = checked(this.#single.unpack(head));
    if (sent.do === 'finish') return this.#parents.finish(node, counter, Number(sent.ms) || 0);
    // The job has ended or was cancelled, so nobody waits for an answer.
    if (!this.#parents.listens(node, counter)) return;
    const parent = this.#parents.of(node, counter);
    const ask = sent.do === 'begin-pieces' ? checked(this.#gathered.unpack(parent.transfers.take(sent.request))) : sent;
    if (ask.do === 'begin' && ask.atClose !== undefined) this.#keepLastMessage(parent, ask);
    // Nothing may follow a job's last message. The job waits for its kill.
    if (this.#isClosing && this.#lastMessages.has(parent)) return;
    if (ask.do === 'piece') parent.transfers.add(ask.request, this.#single.unpack(body), this.#gathered.limits.bytes);
    void this.#answer(parent, ask, body).then((reply) => {
      if (this.#parents.listens(node, counter))
        node.session.send({ type: 'answer', counter, id, ...this.#packed(parent, ask.request, reply) });
    });
  }

  /** Sends the `atClose` messages of running jobs. Never rejects. Undefined: there are none. */
  close(): Promise<unknown> | undefined {
    this.#isClosing = true;
    const sent = [...this.#lastMessages.values()].flatMap((own) => [...own.values()].map((send) => send()));
    if (sent.length === 0) return undefined;
    return within(Promise.allSettled(sent), { ms: lastMessagesMs, clock: this.#options.clock });
  }

  #keepLastMessage(parent: Parent, { atClose, ...begin }: ChildBegin): void {
    if (!isObject(atClose)) return;
    let own = this.#lastMessages.get(parent);
    if (own === undefined) {
      this.#lastMessages.set(parent, (own = new Map()));
      void parent.node.session.casts.whenOver(parent.counter).then(() => this.#lastMessages.delete(parent));
    }
    const last = { ...begin, job: atClose.job, options: {}, streams: undefined };
    own.delete(atClose.id);
    own.set(atClose.id, async () =>
      new ChildRequest(last, this.#single).begin(last, this.#single.pack(atClose.args), this.#run.bind(this, parent)),
    );
    if (own.size > maxLastMessages) own.delete(own.keys().next().value as number);
  }

  async #answer(parent: Parent, ask: ChildAsk, body: Uint8Array): Promise<ChildReply> {
    if (ask.do === 'begin') return this.#begin(parent, ask, body);
    if (ask.do === 'piece') return { head: { is: 'piece' } };
    if (ask.do === 'open' || ask.do === 'read' || ask.do === 'write' || ask.do === 'release') {
      const { node, counter } = parent;
      const streams =
        ask.request === 0 ? node.session.casts.get(counter)?.streams?.() : parent.streams.get(ask.request);
      return (streams ?? new JobStreams(this.#single)).answer(ask, body);
    }
    const piece =
      ask.do === 'fetch' && parent.transfers.next(ask.answer, Math.ceil(this.#options.constants.message / 4));
    if (piece) return { head: { is: 'piece' }, body: piece };
    const request = parent.requests.get(ask.request);
    if (ask.do === 'news') return request?.news() ?? { head: { is: 'news', notices: [], over: true } };
    if (ask.do === 'more' && request !== undefined) return this.#wait(parent, ask.request, request, request.more());
    if (ask.do === 'detach' && request?.over === false) this.#unawaited.add(request);
    else request?.cancel('The job cancelled the request.');
    parent.requests.delete(ask.request);
    parent.transfers.drop(ask.request);
    parent.streams.get(ask.request)?.end(new ClusterError('cancelled', 'The job cancelled the request.'));
    parent.streams.delete(ask.request);
    if (ask.do !== 'leave' || ask.awaitsEnd !== true || request === undefined) return { head: { is: 'left' } };
    const jobs = request.casts.flatMap(({ counters, ...cast }) => counters.map((counter) => ({ ...cast, counter })));
    await Promise.all(jobs.map((job) => whenDead(job, this.#options, false)));
    return { head: { is: 'left', hasEnded: true } };
  }

  #begin(parent: Parent, begin: ChildBegin, args: Uint8Array): Promise<ChildReply> {
    this.#parents.hold(parent, begin.holds);
    const streams = (): JobStreams => {
      const own = parent.streams.get(begin.request) ?? new JobStreams(this.#single);
      parent.streams.set(begin.request, own);
      return own;
    };
    const codec = begin.sole === true ? this.#marking : this.#gathered;
    const request = new ChildRequest(begin, codec, begin.streams === undefined ? undefined : streams);
    parent.requests.set(begin.request, request);
    const { node, counter } = parent;
    if (begin.keepsFiles === true)
      parent.keepers.push(request.casts, [{ node, session: node.session.number, counters: [counter] }]);
    // To confirm the end of a message could cost its actor the process.
    const descendants =
      begin.verb.startsWith('actor.') || staysInOrder(begin) ? undefined : Descendants.of(node, counter);
    const run = this.#run.bind(this, parent);
    return this.#wait(
      parent,
      begin.request,
      request,
      request.begin(begin, args, run, descendants, this.#mapFor(begin)),
    );
  }

  /**
   * Waits for the stored shard map if the request needs it, at most for the request's timeout. Without the map, a
   * scatter would ask each node, and so count each replica.
   */
  #mapFor(begin: ChildBegin): Promise<void> | undefined {
    const { maps, clock } = this.#options;
    const loading = isForShards(begin) ? maps.first() : undefined;
    if (loading === undefined) return undefined;
    const { timeout } = begin.options;
    const ms = typeof timeout === 'number' && Number.isFinite(timeout) ? timeout : undefined;
    return within(loading, { ms, clock }).then(() => maps.checkFor(begin.job));
  }

  /** The job waits for this answer. Forgets the request if it is over afterwards. */
  async #wait(parent: Parent, id: number, request: ChildRequest, answer: Promise<ChildReply>): Promise<ChildReply> {
    const wait = (request.wait = this.#waits += 1);
    // The newest wait of a cycle begins when all its actors are held.
    const check = this.#parents.holdActors
      ? this.#options.clock.after(cycleCheckMs, () => breakCycles(this.#parents, parent, wait))
      : undefined;
    const answered = await answer;
    check?.cancel();
    this.#unawaited.answered(request, answered);
    request.wait = undefined;
    if (request.over) parent.requests.delete(id);
    return answered;
  }

  #run(parent: Parent, { verb, job, actor }: ChildBegin, args: ChildArgs, options: RequestOptions): unknown {
    if (verb === 'actor.call' && job === ancestorHandler)
      return Descendants.of(parent.node, parent.counter)?.ancestorPart;
    const cast = parent.node.session.casts.get(parent.counter);
    args.context = cast?.context;
    args.isNested = cast?.leadsToNested !== false;
    if (options.release === 'same') args.pin = cast?.pin ?? (parent.pin ??= new ReleasePin('same'));
    else if (options.release === undefined && actor === undefined) args.pin = cast?.pin;
    const { caller } = this.#options;
    const { groups, ...others } = options as { readonly groups?: unknown };
    if (verb === 'scatter' && groups === true) return caller.groups(job, args, others as never);
    if (verb !== 'actor.call' && verb !== 'actor.stream') return caller[verb](job, args, options as never);
    const { kind = '', key = '', node } = actor ?? {};
    const handle =
      this.#joining(parent, job, { kind, key, node }) ??
      this.#options.actor({ kind, key, node, from: parent.holds && nameOf(parent.holds) });
    return verb === 'actor.call' ? handle.call(job, args, options) : handle.stream(job, args, options);
  }

  /**
   * Returns a sender that bypasses an actor's move or reload, if the message that holds the actor waits for this one.
   * Otherwise neither would ever end.
   */
  #joining(
    sender: Parent,
    handler: string,
    { kind, key, node }: { kind: string; key: string; node: string | undefined },
  ): ActorSender | undefined {
    const holder = this.#parents.latestHolderOf({ kind, key });
    if (holder?.holds?.concurrent.includes(handler) !== true || !waitsFor(this.#parents, holder, sender))
      return undefined;
    const { name } = holder.node;
    return (node ?? name) === name ? this.#options.actor({ kind, key, node: name, joins: true }) : undefined;
  }

  /** The content of one message: the answer, an offer to fetch it in chunks, or the reason why it cannot be sent. */
  #packed(parent: Parent, request: number, reply: ChildReply): Pick<Ask, 'head' | 'body'> {
    const codec = this.#gathered;
    try {
      const { body = nothing } = reply;
      const head = codec.pack(reply.head, 'answer');
      const bytes = head.length + body.length;
      if (bytes + answerBytes <= this.#options.constants.message) return { head, body };
      const answer = parent.transfers.offer(request, head, body);
      return { head: codec.pack({ is: 'large', answer, head: head.length, body: body.length }), body: nothing };
    } catch (error) {
      const cause = error instanceof ClusterError ? error : new ClusterError('limit', String(error));
      return { head: codec.pack({ is: 'error', error: cause }), body: nothing };
    }
  }
}

function checked(head: unknown): ChildAsk {
  const ask = head as ChildAsk;
  if (isObject(ask) && typeof ask.request === 'number' && (ask.do !== 'begin' || isBegin(ask))) return ask;
  throw new ProtocolError(CloseCode.badMessage, 'The peer sent an invalid request of a job.');
}

function isBegin({ verb, holds, carries, streams = 0 }: ChildBegin): boolean {
  if (!Number.isInteger(streams) || streams < 0 || streams > maxStreams) return false;
  if (!Object.hasOwn(childVerbs, verb)) return false;
  if (carries !== undefined && !(Array.isArray(carries) && carries.every(isText))) return false;
  if (holds === undefined) return true;
  return isObject(holds) && [holds.kind, holds.key, holds.handler].every(isText) && Array.isArray(holds.concurrent);
}

/** Whether a shard map would decide where the request goes. */
function isForShards({ verb, options }: ChildBegin): boolean {
  if (!isObject(options) || verb.startsWith('actor.') || verb === 'broadcast') return false;
  if (['call', 'hedged', 'quorum', 'stream'].includes(verb))
    return options['node'] === undefined && (options['shard'] ?? options['key']) !== undefined;
  return options['parts'] === undefined && options['over'] !== 'nodes';
}

function isText(value: unknown): boolean {
  return typeof value === 'string';
}
