// The names and arguments of the built-in `kind.$…` jobs of an actor kind, which agent and executor share.

import type { ActorOrder, JobEntry } from '@muster/worker/extension';
import { actorOrders, logOrders } from '@muster/worker/extension';
import { subscribeHandler, ValueCodec, valueLimits } from '@muster/rexi';
import { rulesOf } from './actor-rules.ts';

/** Why an actor has ended, for its watchers. */
export interface ActorDown {
  /** `none`: there was no such actor, and the request has not started one. */
  readonly reason: string;
  /** The error of the actor, if it failed. */
  readonly cause?: string | undefined;
}

/** The end of the other actor of a link. */
export interface ActorExit extends ActorDown {
  readonly kind: string;
  readonly key: string;
}

/** The abort reason for an actor in a shared executor that did not end in time. The executor then abandons it. */
export const overdue = 'overdue';

/** The name of the job that cuts off a handler which is out of time. */
export function haltOf(kind: string): string {
  return `${kind}.$halt`;
}

/** The job name of a kind's `trapExit` between agent and executor. */
export function trapOf(kind: string): string {
  return `${kind}.$trap`;
}

/** The job that delivers a due reminder. A kind has it if coordinators should wake its actors. */
export function remindOf(kind: string): string {
  return `${kind}.$remind`;
}

export function isSubscription({ name }: Pick<JobEntry, 'name'>): boolean {
  return name.endsWith(`.${subscribeHandler}`);
}

const commands: ReadonlySet<string> = new Set(actorOrders);

/** The job entry for a request about a known kind, or about a log. Undefined: it is another job. */
export function commandEntry(job: string, known: Iterable<JobEntry>): JobEntry | undefined {
  const [, kind, order = ''] = /^(.+)\.\$(\w+)$/.exec(job) ?? [];
  if (kind === undefined || !commands.has(order)) return undefined;
  for (const entry of known) {
    const { actor } = entry;
    if (actor?.kind !== kind) continue;
    return {
      name: job,
      stream: false,
      isolation: entry.isolation,
      // It runs nowhere, so lanes do not affect it.
      lane: '',
      actor: { ...actor, concurrent: true, order: order as ActorOrder },
    };
  }
  if ((!logOrders.has(order) && order !== 'list' && order !== 'snapshot') || kind.includes('/')) return undefined;
  const actor = { kind, rules: rulesOf(kind, {}), concurrent: true, order: order as ActorOrder };
  return { name: job, stream: false, isolation: 'shared', lane: '', actor };
}

/** Maximum size of the arguments in bytes. */
const maxBytes = 8_192;
/** Each of the four texts weighs 18 items more if UTF-8 would change it. */
const codec = new ValueCodec({ limits: { ...valueLimits, items: 96 } });

/** Reads the arguments of `link` and `exit`. Invalid fields count as empty. */
export function readExit(args: Uint8Array): ActorExit {
  const value = args.length > maxBytes ? undefined : codec.unpack(args);
  const fields = (typeof value === 'object' && value !== null ? value : {}) as Readonly<Record<string, unknown>>;
  const text = (name: string): string => (typeof fields[name] === 'string' ? fields[name] : '');
  const cause = text('cause');
  return { kind: text('kind'), key: text('key'), reason: text('reason'), ...(cause !== '' && { cause }) };
}

/** Tells callers the actor's current node: `home b`. */
export function homeOf(node: string | undefined): string {
  return node === undefined ? 'moved' : `home ${node}`;
}

export function nameOf({ kind, key }: Pick<ActorExit, 'kind' | 'key'>): string {
  return `${kind}/${key}`;
}

/** The exit of a linked actor whose node is lost. `name` is `kind/key`; kinds contain no slash. */
export function unreachable(name: string, cause: string): ActorExit {
  const at = name.indexOf('/');
  return { kind: name.slice(0, at), key: name.slice(at + 1), reason: 'unreachable', cause };
}
