// Validates the options of `actor()` when a jobs module is loaded, and turns them into a `Kind`: its rules, handlers
// and schemas.

import { badOptions } from '@muster/base';
import { subscribeHandler } from '@muster/rexi';
import { ofProcesses, type JobLimits } from '@muster/worker/extension';
import type { ActorRules, StandardSchema } from '@muster/worker/extension';
import type { ActorOptions, Handler, HandlerContext } from './actor.ts';
import type { ActorManner } from './actor-rules.ts';
import { rulesOf, wakes } from './actor-rules.ts';

/** The validated definition of an actor kind. */
export interface Kind {
  readonly rules: ActorRules;
  readonly handlers: ReadonlyMap<string, Handler<unknown>>;
  /** The names of concurrent handlers. */
  readonly concurrent: ReadonlySet<string>;
  /** The schemas of arguments by handler name. */
  readonly schemas: ReadonlyMap<string, StandardSchema>;
}

/** @throws ClusterError `bad_options` for an invalid definition */
export function readKind(kind: string, options: ActorOptions<unknown, unknown, unknown>): Kind {
  // Actors are named `kind/key`, and their messages `kind.handler`.
  if (/[./]/.test(kind)) throw badOptions(`Invalid actor name "${kind}": it must not contain a dot or a slash.`);
  const {
    init,
    terminate,
    trapExit,
    onReminder,
    onSubscribe,
    apply,
    snapshot,
    restore,
    concurrent = [],
    handlers,
    args = {},
    ...runOptions
  } = options;
  checkHooks(kind, { init, terminate, trapExit, onReminder, onSubscribe, apply, snapshot, restore });
  if (runOptions.durable !== true && (onReminder ?? runOptions.expireMs) !== undefined)
    throw badOptions(`The actor "${kind}": ${onReminder ? 'onReminder' : 'expireMs'} requires "durable: true".`);
  const keeps = snapshot !== undefined || storesState(options);
  checkStoring(kind, options);
  const all = handlersOf(kind, handlers ?? {});
  const schemas = schemasOf(kind, args);
  const check = (names: Iterable<string>, what: string): void => {
    for (const name of names)
      if (!all.has(name)) throw badOptions(`The actor "${kind}" has no handler "${name}", which cannot ${what}.`);
  };
  check(concurrent, 'be concurrent');
  check(schemas.keys(), 'take "args"');
  if (runOptions.snapshotMs !== undefined && !keeps)
    throw badOptions(`The actor "${kind}": snapshotMs requires "snapshot" and "restore".`);
  const rules = rulesOf(kind, storesState(options) ? withSimpleDefaults(runOptions) : runOptions, {
    keeps,
    traps: trapExit !== undefined,
    reminds: onReminder !== undefined,
  });
  const handlersAndOwn = new Map(all);
  if (wakes(rules)) handlersAndOwn.set('$remind', reminderHandler(kind, options));
  if (rules.isOwn !== true && Buffer.byteLength(kind) <= maxPublisherBytes)
    handlersAndOwn.set(subscribeHandler, subscriptionHandler);
  return { rules, handlers: handlersAndOwn, concurrent: new Set([...concurrent, subscribeHandler]), schemas };
}

/** Whether the state itself is in the log, and not events. */
export function storesState({ durable, apply }: ActorOptions<unknown, unknown, unknown>): boolean {
  return durable === true && apply === undefined;
}

/** The default isolation of a durable kind without `apply`: `shared`, unless its limits concern the process. */
function withSimpleDefaults(runOptions: ActorManner): ActorManner {
  const { limits = {} } = runOptions;
  const isAlone = ofProcesses.some((limit) => (limits as JobLimits)[limit] !== undefined);
  const { isolation = isAlone ? 'exclusive' : 'shared' } = runOptions;
  return { ...runOptions, isolation };
}

/**
 * The longest kind name that allows subscriptions. With a longer one, the job name `kind.$subscribe` would be too long.
 */
const maxPublisherBytes = 127 - subscribeHandler.length;

/** The executor passes the rows in place of the state. */
async function* subscriptionHandler(rows: unknown): AsyncGenerator {
  yield* rows as AsyncGenerator;
}

function checkStoring(kind: string, options: ActorOptions<unknown, unknown, unknown>): void {
  const { init, durable, apply, snapshot, sends, version, migrate, migrateEvent } = options;
  checkHooks(kind, { init, migrate, migrateEvent });
  const needs = (option: string, given: unknown, what: string, has: unknown): void => {
    if (given && !has) throw badOptions(`The actor "${kind}": ${option} requires ${what}.`);
  };
  needs('apply', apply, '"durable: true"', durable);
  needs('sends', sends, '"durable: true"', durable);
  needs('version', version, '"durable: true" or "snapshot"', snapshot ?? durable);
  needs('migrate', migrate, '"version" and "snapshot"', version && (snapshot ?? storesState(options)));
  needs('migrateEvent', migrateEvent, '"version", "durable: true" and "apply"', version && apply);
}

/** The agent chooses the reminder, and passes it as the arguments. */
function reminderHandler(kind: string, options: ActorOptions<unknown, unknown, unknown>): Handler<unknown> {
  return async (state, reminder, ctx) => {
    if (options.onReminder === undefined)
      throw badOptions(`The actor "${kind}" has a due reminder, but no "onReminder".`);
    await options.onReminder(state, reminder, ctx as HandlerContext);
  };
}

function checkHooks(kind: string, { init, ...hooks }: Readonly<Record<string, unknown>>): void {
  if (typeof init !== 'function') throw badOptions(`The actor "${kind}" has no function "init".`);
  for (const [name, hook] of Object.entries(hooks)) {
    if (hook !== undefined && typeof hook !== 'function')
      throw badOptions(`The actor "${kind}": ${name} must be a function; got ${typeof hook}.`);
  }
  if ((hooks['snapshot'] === undefined) !== (hooks['restore'] === undefined))
    throw badOptions(`The actor "${kind}" needs both "snapshot" and "restore", or neither.`);
}

function handlersOf(kind: string, handlers: object): ReadonlyMap<string, Handler<unknown>> {
  const all = new Map<string, unknown>(Object.entries(handlers));
  if (all.size === 0) throw badOptions(`The actor "${kind}" has no handlers; define some by name in "handlers".`);
  for (const [name, handler] of all) {
    if (name.startsWith('$'))
      throw badOptions(`The actor "${kind}": the handler name "${name}" must not start with $.`);
    if (typeof handler !== 'function')
      throw badOptions(`The actor "${kind}": the handler "${name}" must be a function.`);
  }
  return all as Map<string, Handler<unknown>>;
}

function schemasOf(kind: string, args: object): ReadonlyMap<string, StandardSchema> {
  const all = new Map<string, unknown>(Object.entries(args));
  for (const [name, schema] of all) {
    // Schemas of some libraries are functions.
    if (!('~standard' in Object(schema)))
      throw badOptions(`The actor "${kind}": the args of "${name}" must be a Standard Schema.`);
  }
  return all as Map<string, StandardSchema>;
}
