// Validates the options of requests before anything is sent.
import type { Rule, Rules, Trace } from '@muster/base';
import {
  aFunction,
  anInteger,
  anObject,
  anything,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  codes,
  isObject,
  oneOf,
  shown,
} from '@muster/base';
import type { SortField } from '@muster/rexi';
import {
  isCorrelationId,
  isOrdered,
  isRelation,
  isTraceparent,
  isTracestate,
  mapRules,
  valueLimits,
} from '@muster/rexi';
import type {
  ActorCallOptions,
  ActorStreamOptions,
  AllOptions,
  BroadcastOptions,
  CallOptions,
  FoldOptions,
  GroupsOptions,
  HedgedOptions,
  InlineUpTo,
  MapOptions,
  MergeBy,
  MergeOptions,
  QuorumOptions,
  RequestOptions,
  ScatterOptions,
  StreamOptions,
  UnorderedOptions,
} from './options.ts';

/** Maximum length of a job's or request's name in bytes. */
const maxNameBytes = 128;

/** An integer, with its unit for the message. */
export function countOf(unit: string, min: number, max?: number): Rule {
  const { holds, is } = anInteger(min, max);
  return { holds, is: `${is} (${unit})` };
}

const isId = (value: unknown): boolean => typeof value === 'string' || typeof value === 'number';
const isList = (value: unknown): boolean => Array.isArray(value) && value.every(isId);
export const milliseconds: Rule = {
  holds: (value) => typeof value === 'number' && value > 0,
  is: 'a positive number of milliseconds',
};
const rows = countOf('rows', 0);
const limit: Rule = { holds: (value) => value === Infinity || rows.holds(value), is: rows.is };
const shard: Rule = { holds: isId, is: 'the id of a shard, a number or a string' };

const request: Rules<RequestOptions> = {
  signal: {
    holds: (value) => isObject(value) && 'aborted' in value && 'addEventListener' in value,
    is: 'an AbortSignal',
  },
  timeout: milliseconds,
  messageTimeout: milliseconds,
  priority: { ...anInteger(0, 255), is: '0 to 255' },
  retry: { holds: isObject, is: 'an object with retries per error code, e.g. { overloaded: 3 }' },
  exclusive: aSwitch,
  release: { holds: (value) => typeof value === 'string' && value !== '', is: "'same' or the name of a release" },
  trace: anObject,
  explain: {
    holds: (value) => value === true || typeof value === 'function',
    is: 'a function that receives the plan at the end of the request, or true for a stream, which then has it as `plan`',
  },
  onProgress: aFunction,
  onLog: aFunction,
};
const retries = Object.fromEntries(Object.keys(codes).map((code) => [code, countOf('retries', 0)]));
const key: Rule = {
  holds: (value) => typeof value === 'string' || value instanceof Uint8Array,
  is: 'a string or bytes',
};
const trace: Rules<Trace> = {
  traceparent: {
    holds: isTraceparent,
    is: 'a traceparent of W3C Trace Context, e.g. "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"',
  },
  tracestate: {
    holds: isTracestate,
    is: 'a tracestate of W3C Trace Context: "key=value,key=value" with at most 32 entries',
  },
  correlationId: { holds: isCorrelationId, is: 'a string of 1 to 128 characters without control characters' },
};
const result: Rule = {
  holds: (value) => value === 'value' || value === 'key' || value === 'auto' || isObject(value),
  is: "'value', 'key', 'auto' or { inlineUpTo: bytes }",
};
const inline: Rules<InlineUpTo> = { inlineUpTo: countOf('bytes', 0, valueLimits.bytes) };
const isPreference = (value: unknown): boolean =>
  value === 'local' || (isObject(value) && Object.values(value).every((label) => typeof label === 'string'));
const prefer: Rule = { holds: Array.isArray, is: "a list, e.g. ['local', { zone: 'a' }]" };
const target = { ...request, shard, node: aText, key, prefer };
const call: Rules<CallOptions> = { ...target, result };
const startAfter: Rule = {
  holds: (value) =>
    value === null ||
    typeof value === 'string' ||
    (isObject(value) &&
      // A bookmark without a version has version 1.
      [undefined, 1].includes((value as { readonly version?: number }).version) &&
      'parts' in value &&
      Array.isArray(value.parts) &&
      Array.from(value.parts).every(
        (part) =>
          isObject(part) &&
          ('after' in part || ('packed' in part && typeof part.packed === 'string')) &&
          (!('range' in part) || part.range === undefined || Array.isArray(part.range)),
      )),
  is: 'the page token or the bookmark of an earlier stream with version 1; this version of Muster cannot read others',
};
const stream: Rules<StreamOptions> = { ...target, limit, startAfter };
const idempotencyKey: Rule = {
  holds: (value) => typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= 256,
  is: 'a string of 1 to 256 bytes',
};
/** Messages to an actor have no target options, and run where it lives. */
const { release: _r, ...message } = request;
const actorCall: Rules<ActorCallOptions> = { ...message, result, idempotencyKey };
const actorStream: Rules<ActorStreamOptions> = { ...message, limit };
const parts: Rules<Omit<ScatterOptions<unknown>, 'merge' | 'limit' | 'skip' | 'startAfter'>> = {
  ...request,
  over: {
    holds: (value) => value === 'shards' || value === 'nodes' || isList(value),
    is: "'shards', 'nodes' or a list of shard ids",
  },
  parts: { holds: Array.isArray, is: 'a list of values, one per job' },
  prefer,
  race: aSwitch,
  partial: aSwitch,
};
const unordered: Rules<UnorderedOptions> = { ...parts, limit, skip: rows, startAfter };
const scatter: Rules<ScatterOptions<unknown>> = {
  ...unordered,
  merge: { holds: isObject, is: "an object, e.g. { by: 'n' } or { compare: (a, b) => a.n - b.n }" },
};
const { over: _, parts: __, ...cover } = scatter;
const hedged: Rules<HedgedOptions> = {
  ...call,
  share: {
    holds: (value) => typeof value === 'number' && value >= 0 && value <= 1,
    is: 'a number from 0 to 1 (share of the requests)',
  },
  after: milliseconds,
};
const { explain: ___, ...ofItems } = request;
const map: Rules<MapOptions> = { ...ofItems, ...mapRules, node: aText, key: aFunction, prefer };
const copies = countOf('replicas', 1);
const quorum: Rules<QuorumOptions<unknown>> = {
  ...request,
  prefer,
  shard,
  key,
  read: copies,
  copies,
  digest: {
    holds: (value) => aText.holds(value) || typeof value === 'function',
    is: 'the name of a field, or a function (value) => digest',
  },
  onDiffering: aFunction,
  partial: aSwitch,
};
const all: Rules<AllOptions> = { ...request, prefer, over: parts.over, parts: parts.parts, partial: aSwitch, limit };
const broadcast: Rules<BroadcastOptions> = { ...request, partial: aSwitch };
const fold: Rules<FoldOptions<unknown, unknown>> = { ...parts, initial: anything, reduce: aFunction };
const isGroupField = (value: unknown): boolean => typeof value === 'string' || anInteger(0).holds(value);
const groupField: Rule = { holds: isGroupField, is: 'the name of a measure, or the index of an element of the key' };
const isCondition = (value: unknown): boolean =>
  Array.isArray(value) &&
  value.length === 3 &&
  isGroupField(value[0]) &&
  isRelation(value[1]) &&
  value[2] !== undefined &&
  isOrdered(value[2]) &&
  (value[2] !== null || value[1] === '=' || value[1] === '!=');
const areFields = (value: unknown, field: Rule): boolean =>
  Array.isArray(value) &&
  Array.from(value).every((each) => field.holds(isObject(each) && 'field' in each ? each.field : each));
const groups: Rules<GroupsOptions> = {
  ...parts,
  where: {
    holds: (value) => Array.isArray(value) && Array.from(value).every(isCondition),
    is: "a list of conditions [measure or index in the key, relation, value], e.g. [['rows', '>', 300]], with the relations =, !=, <, <=, > and >=, and only the first two for null",
  },
  orderBy: {
    holds: (value) => areFields(value, groupField),
    is: "a list of measures and indexes in the key, e.g. [{ field: 'rows', direction: 'desc' }, 0]",
  },
  limit,
  groupLevel: countOf('elements of the key', 0),
  maxGroups: countOf('groups', 1),
  combine: {
    holds: (value) => isObject(value) && Object.values(value).every((target) => typeof target === 'function'),
    is: 'an object with a function (a, b) per measure',
  },
};
const { partial: _p, maxGroups: _m, combine: _c, ...groupStream } = groups;
const mergeBy: Rules<MergeBy<unknown>> = {
  by: {
    holds: (value) => aText.holds(value) || (areFields(value, aText) && (value as unknown[]).length > 0),
    is: "the name of the field to order by, or a list like ['day', { field: 'price', direction: 'desc' }]; for a custom order use merge.compare, and omit both if the rows themselves are the keys",
  },
  compare: {
    holds: (value) => typeof value === 'function' || ['codepoint', 'locale', 'number'].includes(value as string),
    is: "a function (a, b) => number, or 'codepoint', 'locale' or 'number' for keys",
  },
  locale: { holds: isLocale, is: 'a language tag, e.g. "de" or "sv-SE"' },
  direction: oneOf('asc', 'desc'),
  nulls: oneOf('first', 'last'),
  unique: aSwitch,
};
const sortField: Rules<SortField> = {
  field: anything,
  direction: mergeBy.direction,
  nulls: mergeBy.nulls,
  compare: oneOf('codepoint', 'locale', 'number'),
  locale: mergeBy.locale,
};
const merge: Rules<MergeOptions<unknown>> = { ...unordered, ...mergeBy };

type Verb = 'call' | 'hedged' | 'quorum' | 'all' | 'broadcast' | 'stream' | 'scatter' | 'cover' | 'merge' | 'unordered';
type RequestKind = Verb | 'actor call' | 'actor stream' | 'reduce' | 'reduce with a function' | 'groups' | 'map';

const rulesOf: Readonly<Record<RequestKind, Readonly<Record<string, Rule>>>> = {
  call,
  hedged,
  quorum,
  all: { ...all, result },
  broadcast,
  stream,
  scatter: { ...scatter, result },
  cover,
  merge,
  unordered,
  map: { ...map, result },
  'actor call': actorCall,
  'actor stream': actorStream,
  reduce: groups,
  groups: groupStream,
  'reduce with a function': fold,
};

/** @throws ClusterError `bad_options` with the option's name */
export function checkRequest(kind: RequestKind, job: string, options: object): void {
  const of = kind === 'actor call' ? 'call' : kind === 'actor stream' ? 'stream' : kind;
  checkName('The name of a job', job);
  checkOptions(options, rulesOf[kind], { of, context: { job } });
  if (kind === 'call' && options.constructor === Object && Object.keys(options).length === 0) return;
  // The rules have rejected every option that this kind lacks.
  const given = options as CallOptions & ScatterOptions<never>;
  checkPreferences(job, given);
  if (given.over !== undefined && given.parts !== undefined)
    throw badOptions(job, 'parts cannot be combined with over; remove one of them.');
  const isConcurrent = given.race === true || kind === 'hedged' || kind === 'quorum';
  if (given.exclusive === true && isConcurrent)
    throw badOptions(job, `exclusive cannot be combined with ${given.race === true ? 'race' : kind}.`);
  if (given.retry !== undefined) checkOptions(given.retry, retries, { of, within: 'retry.', context: { job } });
  checkTrace(job, given, of);
  checkTarget(job, given);
  checkResult(job, given, of);
  checkMerge(job, given, of);
  if (kind === 'reduce' || kind === 'groups') checkSelection(job, options, of);
}

function checkSelection(job: string, { where = [], orderBy, groupLevel = Infinity }: GroupsOptions, of: string): void {
  checkFields(job, orderBy, { of, within: 'orderBy' });
  const cut = where.find(([field]) => typeof field === 'number' && field >= groupLevel);
  if (cut === undefined) return;
  const what = `where names the index ${cut[0]} of the key, which groupLevel ${groupLevel} cuts off`;
  throw badOptions(job, `${what}; raise groupLevel, or filter the rows in the job.`);
}

/** Checks a list of sort fields. `compare` is the default for fields without their own. */
function checkFields(
  job: string,
  fields: unknown,
  { of, within }: { of: string; within: string },
  compare?: unknown,
): void {
  if (!Array.isArray(fields)) return;
  for (const [at, each] of (fields as (string | SortField)[]).entries()) {
    if (typeof each !== 'object') continue;
    checkOptions(each, sortField, { of, within: `${within}[${at}].`, context: { job } });
    if (each.locale !== undefined && (each.compare ?? compare) !== 'locale')
      throw badOptions(job, `${within}[${at}].locale requires compare: 'locale'.`);
  }
}

function checkMerge(job: string, { merge: order }: ScatterOptions<never>, of: string): void {
  if (order === undefined) return;
  checkOptions(order, mergeBy, { of, within: 'merge.', context: { job } });
  checkFields(job, order.by, { of, within: 'merge.by' }, order.compare);
  for (const name of ['by', 'nulls'] as const)
    if (order[name] !== undefined && typeof order.compare === 'function')
      throw badOptions(job, `merge.${name} cannot be combined with a function as merge.compare; remove one of them.`);
  if (order.locale !== undefined && order.compare !== 'locale')
    throw badOptions(job, "merge.locale requires merge.compare: 'locale'.");
}

export function checkFold<Row, Result>(job: string, options: FoldOptions<Row, Result>): void {
  checkRequest('reduce with a function', job, options);
  if (options.reduce === undefined) throw badOptions(job, 'reduce must be a function (result, row) => result.');
  if (!('initial' in options))
    throw badOptions(job, 'initial is missing; it is the first result, and the final one if there are no rows.');
}

function isLocale(value: unknown): boolean {
  try {
    return typeof value === 'string' && Intl.getCanonicalLocales(value).length === 1;
  } catch {
    return false;
  }
}

/** @throws ClusterError `bad_options` for a name that does not fit into a message. */
export function checkName(what: string, name: unknown): void {
  if (typeof name !== 'string') throw new ClusterError('bad_options', `${what} must be a string; got ${shown(name)}.`);
  const size = Buffer.byteLength(name);
  if (size >= 1 && size <= maxNameBytes) return;
  throw new ClusterError('bad_options', `${what} must have 1 to ${maxNameBytes} bytes; got ${size}.`);
}

function checkTrace(job: string, { trace: given }: RequestOptions, of: string): void {
  if (given === undefined) return;
  checkOptions(given, trace, { of, within: 'trace.', context: { job } });
  if (given.tracestate !== undefined && given.traceparent === undefined)
    throw badOptions(job, 'trace.tracestate requires trace.traceparent.');
}

function checkPreferences(job: string, { prefer: all = [] }: Pick<CallOptions, 'prefer'>): void {
  for (const target of all) {
    if (isPreference(target)) continue;
    const text = `Each element of prefer must be 'local' or labels like { zone: 'a' }; got ${shown(target)}.`;
    throw badOptions(job, text);
  }
}

function checkResult(job: string, { result, merge: order }: CallOptions & ScatterOptions<never>, of: string): void {
  if (order !== undefined && result !== undefined && result !== 'value')
    throw badOptions(job, 'result cannot be combined with merge, which compares the values; remove one of them.');
  if (!isObject(result)) return;
  checkOptions(result, inline, { of, within: 'result.', context: { job } });
  if (result.inlineUpTo === undefined)
    throw badOptions(
      job,
      'result.inlineUpTo is missing; it is the size in bytes up to which a value is returned directly.',
    );
}

function checkTarget(job: string, { shard, node, key }: { shard?: unknown; node?: unknown; key?: unknown }): void {
  if (Number(shard !== undefined) + Number(node !== undefined) + Number(key !== undefined) > 1)
    throw badOptions(job, 'shard, node and key cannot be combined; use only one of them.');
}

function badOptions(job: string, text: string): ClusterError {
  return new ClusterError('bad_options', text, { job });
}
