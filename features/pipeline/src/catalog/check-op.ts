// Validates the fields of each call that a client sends to a pipeline's catalog, by a table of rules.

import { isInteger, isObject, shown } from '@muster/base';
import { types } from 'node:util';
import { BatchError } from '../errors.ts';
import type { Op } from './ops.ts';
import { isRuns } from './runs.ts';

type Holds = (value: unknown) => boolean;

const text: Holds = (value) => typeof value === 'string' && value !== '' && value.length <= 1_000;
const isText: Holds = (value) => typeof value === 'string';
const isSwitch: Holds = (value) => typeof value === 'boolean';
const whole: Holds = (value) => isInteger(value);
const positive: Holds = (value) => whole(value) && value !== 0;
const maybe =
  (holds: Holds): Holds =>
  (value) =>
    value === undefined || holds(value);
const listOf =
  (holds: Holds): Holds =>
  (value) =>
    Array.isArray(value) && value.every(holds);
const like =
  (fields: Readonly<Record<string, Holds>>): Holds =>
  (value) =>
    isObject(value) && Object.entries(fields).every(([name, holds]) => holds((value as Record<string, unknown>)[name]));

const form = like({ name: text, type: text, arrow: maybe(isText), width: (value) => value === -1 || whole(value) });
const facts = like({ columns: listOf(text), start: whole, count: positive, bytes: whole, note: maybe(text) });
const options = like({
  rows: maybe(positive),
  bytes: maybe(positive),
  attempts: maybe(positive),
  tokens: maybe(whole),
  removeAfter: maybe(listOf(text)),
});

const rules: { readonly [Name in Op['op']]: Readonly<Record<string, Holds>> } = {
  join: { born: text, storage: text, units: maybe(listOf(text)), copies: maybe(positive) },
  mark: { mark: like({ name: text, note: maybe(text) }), replaces: maybe(text) },
  spread: { units: listOf(text) },
  settled: { version: positive },
  finish: { partition: text },
  open: { partition: text, options },
  declare: { partition: text, columns: listOf(form) },
  remove: { partition: text },
  begin: {
    partition: text,
    rows: maybe(isRuns),
    count: positive,
    columns: (value) => listOf(form)(value) && (value as unknown[]).length > 0,
    blocks: positive,
    bytes: whole,
    lease: positive,
    token: maybe(text),
    isKey: maybe(isSwitch),
    room: maybe(positive),
  },
  reserve: { partition: text, count: positive, bytes: whole, lease: positive },
  leave: { room: positive },
  publish: {
    put: positive,
    blocks: listOf(facts),
    units: maybe(whole),
    born: maybe(text),
    claim: maybe(positive),
    lentBy: maybe(positive),
    task: maybe(text),
    step: maybe(text),
    acks: maybe(isSwitch),
    offersAll: maybe(isSwitch),
  },
  abandon: { put: positive },
  claim: {
    partition: text,
    task: text,
    columns: listOf(text),
    count: positive,
    least: maybe(positive),
    lease: positive,
    key: maybe(whole),
    isAgain: maybe(isSwitch),
    hasOthers: maybe(isSwitch),
    spares: maybe(isSwitch),
  },
  take: {
    partition: text,
    task: text,
    version: whole,
    shares: listOf(isRuns),
    ranks: positive,
    rank: whole,
    step: maybe(text),
    lease: positive,
    key: maybe(whole),
    isAgain: maybe(isSwitch),
    hasOthers: maybe(isSwitch),
    spares: maybe(isSwitch),
    isAnew: maybe(isSwitch),
    keepsOpenSteps: maybe(isSwitch),
    fetches: maybe(isSwitch),
  },
  fetch: { partition: text, task: text, step: text, claim: positive, rank: whole, lease: maybe(positive) },
  task: { partition: text, task: text, columns: listOf(text) },
  draw: {
    partition: text,
    task: text,
    count: positive,
    step: maybe(text),
    rank: whole,
    seen: maybe(whole),
    fetches: maybe(isSwitch),
  },
  ack: { claim: positive, rows: maybe(isRuns), rank: maybe(whole) },
  nack: {
    claim: positive,
    rows: maybe(isRuns),
    reason: maybe(isText),
    isUntried: maybe(isSwitch),
    spares: maybe(isSwitch),
  },
  extend: { claim: positive, lease: positive, begins: maybe(isSwitch) },
  pass: { partition: text, task: text, version: whole, count: positive },
  clear: {
    partition: text,
    rows: maybe(isRuns),
    columns: maybe(listOf(text)),
    freesTokens: maybe(isSwitch),
    forgetsSteps: maybe(isSwitch),
    claim: maybe(positive),
  },
  reset: {
    partition: text,
    task: text,
    rows: maybe(isRuns),
    onlyAside: maybe(isSwitch),
    forgetsSteps: maybe(isSwitch),
  },
  sweep: { count: positive, lease: positive },
  swept: { blocks: isRuns, born: maybe(text), units: maybe(whole) },
  hold: { ms: whole, saved: maybe(text), by: maybe(text) },
  load: { piece: types.isUint8Array, isLast: isSwitch, from: maybe(whole), born: maybe(text) },
  state: { from: whole, key: maybe(whole) },
  tag: { partition: text, key: text },
  forget: { partition: text, token: text, ifGone: maybe(isSwitch) },
  keys: { partition: text, prefix: isText, tokens: maybe(listOf(text)), from: maybe(whole), key: maybe(whole) },
  locate: {
    partition: text,
    rows: maybe(isRuns),
    columns: maybe(listOf(text)),
    skipsGone: maybe(isSwitch),
    from: maybe(whole),
    key: maybe(whole),
  },
  peek: { partition: text, task: text, count: positive },
  blocks: { from: whole, count: positive },
  unused: { blocks: isRuns },
  stop: { since: maybe(whole), waiter: whole },
  units: {},
  marked: {},
  status: { from: maybe(whole), key: maybe(whole) },
};

/** JSON would show NaN as null, and cannot show a bigint. */
function written(value: unknown): string {
  try {
    return typeof value === 'object' ? JSON.stringify(value).slice(0, 100) : shown(value);
  } catch {
    return shown(value);
  }
}

/** Says which name of a text, or of a list of names or columns, is empty or too long. */
function badNameIn(value: unknown): string {
  const names = [value].flat().map((each) => (isObject(each) ? (each as { name?: unknown }).name : each));
  const bad = names.find((name) => isText(name) && !text(name));
  return bad === undefined ? '' : `; a key has up to 996 characters, and a name or token 1 to 1,000; got ${shown(bad)}`;
}

/** Validates a client's call before it reaches the catalog, which a malformed one would corrupt. @throws BatchError `bad_request` */
export function checkOp(op: unknown): asserts op is Op {
  const name = isObject(op) ? (op as { op?: unknown }).op : undefined;
  if (typeof name !== 'string' || !Object.hasOwn(rules, name))
    throw new BatchError('bad_request', `there is no call ${JSON.stringify(name)}`);
  const values = op as Readonly<Record<string, unknown>>;
  // The status has partitions and tasks by their names, in objects.
  for (const field of ['partition', 'task'])
    if (values[field] === '__proto__')
      throw new BatchError('bad_request', `a ${field} cannot be named "__proto__"; choose another name`);
  for (const [field, holds] of Object.entries(rules[name as Op['op']]))
    if (!holds(values[field]))
      throw new BatchError(
        'bad_request',
        `${field} of ${name} cannot be ${written(values[field])}${badNameIn(values[field])}`,
      );
}
