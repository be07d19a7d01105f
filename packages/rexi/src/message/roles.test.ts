import { describe, expect, it } from 'vitest';
import { CloseCode } from '../close-code.ts';
import type { Role } from '../seams.ts';
import { checkRole, trafficOf } from './codec.ts';
import { layouts } from './layouts.ts';
import type { MessageType } from './message.ts';
import { mayAsk, operations, operationsOf } from './operations.ts';
import type { OperationName } from './operations.ts';

const roles: readonly Role[] = ['coordinator', 'guardian', 'peer', 'worker', 'operator', 'observer'];

/** The roles that may send each message: c, g, p, w, o and b(observer), in the order of `roles`; a dot means no. */
const allowed: Readonly<Record<MessageType, string>> = {
  'session-open': 'c.....',
  'session-accepted': '...w..',
  'session-refused': '...w..',
  cast: 'c.....',
  'stream-start': 'c.....',
  'stream-cancel': 'c.....',
  ack: 'c.....',
  kill: 'cg....',
  killed: '...w..',
  renew: 'cg....',
  guard: '.g....',
  fence: '.g....',
  fenced: '...w..',
  end: '.g....',
  ended: '...w..',
  reply: '...w..',
  last: '...w..',
  exit: '...w..',
  'stream-init': '...w..',
  rows: '...w..',
  ping: '...w..',
  progress: '...w..',
  log: '...w..',
  heartbeat: 'cgpwob',
  'session-ack': 'cgpwob',
  'go-away': '..pw..',
  request: 'c.p.ob',
  response: '...w..',
  'object-get': 'c.pw..',
  'object-head': 'c..w..',
  'object-chunk': 'c.pw..',
  'object-ack': 'c.pw..',
  'object-end': 'c.pw..',
  'session-resume': 'c.....',
  'session-resumed': '...w..',
  'jobs-changed': '...w..',
  ask: '...w..',
  answer: 'c.....',
  'cast-args': 'c.....',
  'drain-time': '...w..',
  overdue: 'c.....',
  'runs-on': '...w..',
  'late-work': '...w..',
  recast: 'c.....',
  recall: 'c.....',
};

/** Rows, casts, values, and messages that must stay behind them. All others may overtake. */
const body: readonly MessageType[] = [
  'cast',
  'ask',
  'answer',
  'cast-args',
  'recast',
  'recall',
  'reply',
  'last',
  'exit',
  'rows',
  'ping',
  'progress',
  'log',
  'request',
  'response',
  'object-head',
  'object-chunk',
  'object-end',
];

const types = Object.keys(allowed) as MessageType[];

it('The table contains every message', () => {
  expect(types.toSorted()).toEqual(Object.keys(layouts).toSorted());
});

describe.each(types)('%s', (type) => {
  it.each(roles.map((role, index) => [role, allowed[type][index] !== '.'] as const))('from a %s: %s', (role, may) => {
    const check = (): void => checkRole(role, type);
    if (may) expect(check).not.toThrow();
    else expect(check).toThrow(expect.objectContaining({ closeCode: CloseCode.forbidden }));
  });

  it(`belongs to ${body.includes(type) ? 'body' : 'control'} traffic`, () => {
    expect(trafficOf(type)).toBe(body.includes(type) ? 'body' : 'control');
  });
});

it('Tags are unique and complete', () => {
  const tags = Object.values(layouts).map(({ tag }) => tag);
  expect(new Set(tags).size).toBe(types.length);
  const [strict, skippable] = [tags.filter((tag) => tag < 128), tags.filter((tag) => tag >= 128)];
  expect(Math.max(...strict)).toBe(strict.length);
  expect(Math.max(127, ...skippable)).toBe(127 + skippable.length);
});

/** The roles that may send each request, in the same form. */
const askable: Readonly<Record<OperationName, string>> = {
  ping: 'c.p.ob',
  stats: 'c.p...',
  jobs: 'c.p...',
  errors: 'c.p...',
  circuit: 'c.p...',
  'actors-due': 'c.p...',
  'object-forget': 'c.....',
  'shard-map': 'c.....',
  'shard-order': 'c.....',
  'node-info': '....ob',
  'node-sessions': '....ob',
  'node-jobs': '....ob',
  'node-errors': '....ob',
  'node-config': '....ob',
  'node-events': '....ob',
  'node-executors': '....ob',
  'node-failures': '....ob',
  'node-actors': '....ob',
  'node-failed-messages': '....ob',
  'node-objects': '....ob',
  'node-queue': '....ob',
  'node-tree': '....ob',
  kill: '....o.',
  'resolve-failed': '....o.',
  drain: '....o.',
  reload: '....o.',
  'log-level': '....o.',
};

describe('A request', () => {
  it('is part of the table', () => {
    expect(Object.keys(askable).toSorted()).toEqual(Object.keys(operations).toSorted());
  });

  const cases = Object.entries(askable).flatMap(([name, who]) =>
    roles.map((role, index) => [name, role, who[index] !== '.'] as const),
  );
  it.each(cases)('for %s from a %s: %s', (name, role, may) => {
    expect(mayAsk(role, name)).toBe(may);
    expect(operationsOf(role).includes(name as OperationName)).toBe(may);
  });

  it('from an observer changes nothing, and only operators may send the others, but services move their shards', () => {
    for (const [name, { changes, from }] of Object.entries(operations)) {
      if (changes) expect(from).toEqual([name === 'shard-order' ? 'coordinator' : 'operator']);
    }
    expect(operationsOf('observer').some((name) => operations[name].changes)).toBe(false);
  });

  it.each(['constructor', '__proto__', 'toString', ''])('"%s" is not allowed for any role', (name) => {
    for (const role of roles) expect(mayAsk(role, name)).toBe(false);
  });
});

describe('An observer', () => {
  it('may only send requests and the messages that keep its link', () => {
    expect(types.filter((type) => allowed[type][roles.indexOf('observer')] !== '.')).toEqual([
      'heartbeat',
      'session-ack',
      'request',
    ]);
  });
});

it('The codec knows no other roles and messages', () => {
  expect(() => checkRole('admin' as Role, 'kill')).toThrow(expect.objectContaining({ closeCode: CloseCode.forbidden }));
  for (const type of ['constructor', '__proto__', 'toString']) {
    expect(() => trafficOf(type as MessageType)).toThrow(TypeError);
  }
});
