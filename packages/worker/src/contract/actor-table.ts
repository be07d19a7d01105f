// `ActorRules`, the options of an actor kind as an executor reports them in its table of jobs, and their validation.
// The pool checks them, and passes them on.

import { anInteger, aSwitch, oneOf, type Rule, type Rules } from '@muster/base';
import type { RestartPolicy } from '../supervisor/spec.ts';
import type { Isolation } from './isolation.ts';

/** The policy for a message that finds the mailbox full. */
export type Overflow = 'reject' | 'drop-oldest' | 'wait';

/** The options of an actor kind as plain data with all defaults, as an executor sends them to its agent. */
export interface ActorRules {
  readonly isolation: Isolation;
  /** Whether its actors share an extra process when the node has no executor for them. Default: no. */
  readonly mayShare?: boolean;
  readonly size: number;
  readonly overflow: Overflow;
  readonly policy: RestartPolicy;
  readonly maxRestarts: number;
  readonly withinMs: number;
  readonly waiting: 'keep' | 'fail';
  readonly throws: 'crash' | 'reply';
  /** 0: never. */
  readonly idleMs: number;
  readonly startMs: number;
  readonly stopMs: number;
  /** 0: no snapshots. */
  readonly snapshotMs: number;
  /** Time limit for its own work in ms. 0: none. */
  readonly wallMs: number;
  /** Whether it has `trapExit` and survives the end of linked actors. */
  readonly traps: boolean;
  /** Whether its state is in a log. */
  readonly durable: boolean;
  /** Absent: the default applies, which also ends with the caller's service. An explicit time does not. */
  readonly finishMs?: number;
  /** Whether the kind is one of Muster's own, whose process does not count among the node's executors. Default: no. */
  readonly isOwn?: boolean;
  /** For a queue: another copy of the service takes over when its owner has been silent for this many ms. */
  readonly claimMs?: number;
  /** Default: its actors do not expire. */
  readonly expireMs?: number;
  /** Whether it has `onReminder`. Default: no. */
  readonly reminds?: boolean;
  /** Default: no. */
  readonly sends?: boolean;
  /** Default: 1. */
  readonly version?: number;
}

const whole = (min: number, is: string): Rule => ({ ...anInteger(min, 2 ** 31 - 1), is });
const optional = ({ holds, is }: Rule): Rule => ({ holds: (value) => value === undefined || holds(value), is });
const someTime = whole(1, 'milliseconds, 1 or more');
const aMark = optional({ holds: (value) => value === true, is: 'true' });

export const checks: Rules<ActorRules> = {
  isolation: oneOf('shared', 'exclusive'),
  mayShare: aMark,
  size: whole(1, 'a whole number of messages, 1 or more'),
  overflow: oneOf('reject', 'drop-oldest', 'wait'),
  policy: oneOf('permanent', 'transient', 'temporary'),
  maxRestarts: whole(0, 'a whole number, 0 or more'),
  withinMs: someTime,
  waiting: oneOf('keep', 'fail'),
  throws: oneOf('crash', 'reply'),
  idleMs: whole(0, 'milliseconds, 1 or more, or "never"'),
  startMs: someTime,
  stopMs: someTime,
  snapshotMs: whole(0, someTime.is),
  wallMs: whole(0, 'a number of milliseconds'),
  traps: aSwitch,
  durable: aSwitch,
  finishMs: optional(someTime),
  expireMs: optional({ ...anInteger(1, Number.MAX_SAFE_INTEGER), is: someTime.is }),
  reminds: aMark,
  sends: optional(aSwitch),
  version: optional(whole(1, 'a whole number, 1 or more')),
  isOwn: aMark,
  claimMs: optional(someTime),
};

/** The first invalid rule. Undefined: all are valid. */
export function wrongRule(rules: object): keyof ActorRules | undefined {
  const names = Object.keys(checks) as (keyof ActorRules)[];
  return names.find((name) => !checks[name].holds((rules as Partial<ActorRules>)[name]));
}
