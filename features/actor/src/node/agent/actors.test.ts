import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { JobsBench, newSession } from '../../../../../packages/worker/test/jobs-bench.ts';
import type { JobEntry } from '../../../../../packages/worker/src/contract/executor.ts';
import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';
import { memorySnapshots } from './snapshots/snapshots.ts';
import type { ActorManner } from '../define/actor-rules.ts';
import { rulesOf } from '../define/actor-rules.ts';

const codec = new ValueCodec();

/** An actor that lives until it is asked to end, and what it can be asked. */
function scriptsOf(
  manner: ActorManner,
  life: Script = { steps: [{ do: 'hang' }] },
  keeps = false,
): Record<string, Script> {
  const rules = rulesOf('a', manner, { keeps });
  const message = (script: Script, concurrent = false): Script => ({
    ...script,
    actor: { kind: 'a', concurrent, rules },
  });
  return {
    a: { ...life, isolation: 'shared' },
    'a.quick': message({ steps: [{ do: 'end', value: 'done' }] }),
    'a.slow': message({
      steps: [
        { do: 'wait', ms: 100 },
        { do: 'end', value: 'late' },
      ],
    }),
    'a.hang': message({ steps: [{ do: 'hang' }] }),
    'a.deaf': message({ steps: [{ do: 'hang' }], stops: Infinity }),
    'a.throws': message({ steps: [{ do: 'fail', message: 'boom' }] }),
    'a.dies': message({ steps: [{ do: 'wait', ms: 10 }, { do: 'die' }] }),
    'a.beside': message({ steps: [{ do: 'hang' }] }, true),
    'a.rows': message({ stream: true, steps: [{ do: 'rows', rows: [1, 2] }] }),
  };
}

class Bench extends JobsBench {
  constructor(manner: ActorManner = {}, life?: Script, executors = {}, keeps = false, snapshots = memorySnapshots()) {
    super({ scripts: scriptsOf(manner, life, keeps), executors, snapshots });
  }

  /** Asks the actor of this key. */
  ask(handler: string, counter: number, key = 'k', session = this.session): Promise<void> {
    this.jobs.cast(session, {
      type: 'cast',
      job: `a.${handler}`,
      timeLeft: 0,
      priority: 128,
      args: codec.pack(undefined),
      parts: [{ counter, shard: codec.pack({ actor: key }) }],
    });
    return this.clock.settle();
  }

  /** The node has another jobs module, in which the kind has these rules. */
  rule(manner: ActorManner, keeps = false): void {
    const jobs = this.executors.jobs as Map<string, JobEntry>;
    const rules = rulesOf('a', manner, { keeps });
    for (const [name, entry] of jobs) if (entry.actor) jobs.set(name, { ...entry, actor: { ...entry.actor, rules } });
    this.jobs.actors.renew();
  }

  /** How often actors were started. */
  get lives(): number {
    return this.executors.started.filter(({ job }) => job === 'a').length;
  }

  /** How often the message began. */
  runs(handler: string): number {
    return this.executors.started.filter(({ job }) => job === `a.${handler}`).length;
  }

  /** What was answered about the actor. */
  told(counter: number): unknown[] {
    return this.sent.flatMap((message) =>
      message.type === 'reply' && message.counter === counter ? [codec.unpack(message.value)] : [],
    );
  }

  get phase(): string | undefined {
    return this.jobs.actors.all[0]?.phase;
  }
}

describe('a message to an actor', () => {
  it('starts it where there is none, and finds it where there is', async () => {
    const b = new Bench();
    await b.ask('quick', 1);
    await b.ask('quick', 2);
    expect([b.ends(1), b.ends(2), b.lives, b.phase]).toEqual([['reply done'], ['reply done'], 1, 'ready']);
  });

  it('of another key goes to another actor, in an executor of its own', async () => {
    const b = new Bench();
    await b.ask('hang', 1, 'x');
    await b.ask('quick', 2, 'y');
    expect([b.ends(2), b.lives, b.executors.executors.length]).toEqual([['reply done'], 2, 2]);
  });

  it('waits for the one before it, whoever has sent that', async () => {
    const b = new Bench();
    await b.ask('slow', 1);
    await b.ask('quick', 1, 'k', newSession(2));
    expect([b.runs('quick'), b.phase]).toEqual([0, 'busy']);
    await b.clock.pass(100);
    expect(b.said(1)).toEqual(['reply late', 'reply done']);
  });

  it('streams rows under credit, and holds its actor until they are acknowledged or it is over', async () => {
    const b = new Bench();
    await b.ask('rows', 1);
    await b.ask('quick', 2);
    expect([b.said(1), b.ends(2)]).toEqual([['stream-init'], []]);
    await b.start(1);
    expect([b.said(1), b.ends(2)]).toEqual([['stream-init', 'rows 1', 'rows 2', 'last after 2'], ['reply done']]);
  });

  it('that is concurrent does not wait, and nobody waits for it', async () => {
    const b = new Bench();
    await b.ask('beside', 1);
    await b.ask('slow', 2);
    await b.ask('beside', 3);
    expect([b.runs('beside'), b.runs('slow')]).toEqual([2, 1]);
  });

  it('is refused where it names no actor', async () => {
    const b = new Bench();
    await b.cast('a.quick', 1);
    expect([b.ends(1), b.lives]).toEqual([['exit bad_options'], 0]);
  });

  it('ends with its session, and the actor lives on', async () => {
    const b = new Bench();
    await b.ask('hang', 1);
    await b.ask('slow', 2);
    b.jobs.termination.endSession(b.session, 'down', 'guardian');
    await b.clock.settle();
    expect([b.jobs.all, b.gone.length, b.phase, b.lives]).toEqual([[], 1, 'ready', 1]);
  });

  it('that is killed while it waits never begins', async () => {
    const b = new Bench();
    await b.ask('slow', 1);
    await b.ask('quick', 2);
    await b.kill(2);
    await b.clock.pass(200);
    expect([b.ends(2), b.runs('quick'), b.jobs.all]).toEqual([[], 0, []]);
  });

  it('that is killed and does not listen takes its actor with it, which begins anew; others wait for that', async () => {
    const b = new Bench();
    await b.ask('deaf', 1);
    await b.ask('quick', 2);
    await b.kill(1);
    await b.clock.pass(249);
    expect(b.jobs.all).toHaveLength(2);
    await b.clock.pass(10);
    expect([b.ends(2), b.lives, b.phase]).toEqual([['reply done'], 2, 'ready']);
  });
});

describe('an actor that finds no free executor', () => {
  it('waits for longer than its startMs while processes start for other actors', async () => {
    const b = new Bench({ startMs: 1_000 }, undefined, { starts: 400 });
    await b.ask('quick', 1, 'other');
    Object.assign(b.executors.options, { starts: 5_000 });
    await b.ask('quick', 2);
    Object.assign(b.executors.options, { starts: 600 });
    await b.clock.pass(1_400);
    expect(b.ends(2)).toEqual(['reply done']);
  });

  it('refuses its messages with overloaded, and starts as soon as one is free', async () => {
    const b = new Bench({ idleMs: 100 }, undefined, { most: 1 });
    await b.ask('quick', 1, 'other');
    await Promise.all([b.ask('quick', 2), b.ask('quick', 3)]);
    expect([b.ends(2), b.ends(3)]).toEqual([['exit overloaded executors'], ['exit overloaded executors']]);
    await b.clock.pass(101);
    await b.ask('quick', 4);
    expect(b.ends(4)).toEqual(['reply done']);
  });
});

describe('an actor that crashes', () => {
  it('takes nothing while its executor dies, and what comes then in its next life', async () => {
    const b = new Bench({}, undefined, { dies: 50 });
    await b.ask('deaf', 1);
    await b.kill(1, 0);
    await b.clock.pass(250);
    await b.ask('beside', 2);
    expect([b.phase, b.runs('beside'), b.stateOf(1)]).toEqual(['restarting', 0, 'dying']);
    await b.clock.pass(50);
    expect([b.phase, b.runs('beside'), b.lives]).toEqual(['busy', 1, 2]);
  });

  it.each([
    ['throws', 'exit job_failed'],
    ['dies', 'exit executor_lost it died'],
  ])('fails the message (%s), which is not run again, and begins anew for those that wait', async (how, end) => {
    const b = new Bench({ throws: 'crash' });
    await b.ask(how, 1);
    await b.ask('quick', 2);
    await b.clock.pass(10);
    expect([b.ends(1), b.ends(2), b.runs(how), b.lives]).toEqual([[end], ['reply done'], 1, 2]);
  });

  it('fails those that run beside it, and nothing else of it is left', async () => {
    const b = new Bench();
    await b.ask('beside', 1);
    await b.ask('dies', 2);
    await b.clock.pass(10);
    expect([b.ends(1), b.lives]).toEqual([['exit executor_lost it died'], 2]);
  });

  it('fails those that wait where its kind says so', async () => {
    const b = new Bench({ throws: 'crash', restart: { waiting: 'fail' } });
    await b.ask('slow', 1);
    await b.ask('throws', 2);
    await b.ask('quick', 3);
    await b.clock.pass(100);
    expect([b.ends(2), b.ends(3), b.runs('quick')]).toEqual([['exit job_failed'], ['exit executor_lost crashed'], 0]);
  });

  it('is not one whose handlers only throw, however often', async () => {
    const b = new Bench();
    for (let counter = 1; counter <= 5; counter += 1) await b.ask('throws', counter);
    await b.ask('quick', 6);
    expect([b.ends(5), b.ends(6), b.lives]).toEqual([['exit job_failed'], ['reply done'], 1]);
  });

  it('too often is given up, with what waits; and is refused for a while', async () => {
    const b = new Bench({ throws: 'crash', restart: { maxRestarts: 1, withinMs: 1_000 } });
    await b.ask('throws', 1);
    await b.ask('throws', 2);
    await b.ask('quick', 3);
    expect([b.ends(3), b.phase]).toEqual([['exit unavailable gave up'], 'terminated']);
    await b.ask('quick', 4);
    expect(b.ends(4)).toEqual(['exit unavailable gave up']);
    await b.clock.pass(1_000);
    await b.ask('quick', 5);
    expect([b.ends(5), b.lives]).toEqual([['reply done'], 3]);
  });

  it('is begun anew by its next message where it is temporary', async () => {
    const b = new Bench({ throws: 'crash', restart: { policy: 'temporary' } });
    await b.ask('throws', 1);
    expect([b.lives, b.jobs.actors.all]).toEqual([1, []]);
    await b.ask('quick', 2);
    expect([b.ends(2), b.lives]).toEqual([['reply done'], 2]);
  });

  it('in its init fails what waits with the cause', async () => {
    const b = new Bench({}, { takes: Infinity, steps: [{ do: 'hang' }] });
    await b.ask('quick', 1);
    expect([b.ends(1), b.phase]).toEqual([[], 'starting']);
    await b.clock.pass(30_000);
    expect(b.ends(1)).toEqual(['exit unavailable gave up']);
  });
});

describe('a mailbox without room', () => {
  const fill = async (overflow: 'reject' | 'drop-oldest' | 'wait'): Promise<Bench> => {
    const b = new Bench({ mailbox: { size: 2, overflow } });
    await b.ask('slow', 1);
    for (const counter of [2, 3, 4]) await b.ask('quick', counter);
    return b;
  };

  it.each([
    ['reject', 4, 'exit overloaded mailbox'],
    ['drop-oldest', 2, 'exit overloaded dropped'],
  ] as const)('%s: refuses message %d', async (overflow, refused, end) => {
    const b = await fill(overflow);
    expect(b.ends(refused)).toEqual([end]);
    await b.clock.pass(100);
    const others = [2, 3, 4].filter((counter) => counter !== refused);
    expect(others.map((counter) => b.ends(counter))).toEqual([['reply done'], ['reply done']]);
  });

  it('wait: keeps them in line', async () => {
    const b = await fill('wait');
    await b.clock.pass(100);
    expect([2, 3, 4].map((counter) => b.ends(counter))).toEqual([['reply done'], ['reply done'], ['reply done']]);
    expect(b.sent.flatMap((message) => (message.type === 'reply' ? [message.counter] : []))).toEqual([1, 2, 3, 4]);
  });
});

describe('an actor that nobody asks', () => {
  it('ends after its time, and comes back with the next message', async () => {
    const b = new Bench({ idleMs: 1_000 });
    await b.ask('quick', 1);
    await b.clock.pass(999);
    await b.ask('quick', 2);
    await b.clock.pass(999);
    expect(b.lives).toBe(1);
    await b.clock.pass(1);
    expect([b.jobs.actors.all, b.executors.executors]).toEqual([[], []]);
    await b.ask('quick', 3);
    expect([b.ends(3), b.lives]).toEqual([['reply done'], 2]);
  });

  it('takes a message that comes while it ends to its next life', async () => {
    const b = new Bench({ idleMs: 1_000 }, { steps: [{ do: 'hang' }], stops: 50 });
    await b.ask('quick', 1);
    await b.clock.pass(1_000);
    await b.ask('quick', 2);
    expect([b.phase, b.ends(2)]).toEqual(['passivating', []]);
    await b.clock.pass(50);
    expect([b.ends(2), b.lives]).toEqual([['reply done'], 2]);
  });

  it('that does not end in its time is killed', async () => {
    const b = new Bench({ idleMs: 1_000, stopMs: 100 }, { steps: [{ do: 'hang' }], stops: Infinity });
    await b.ask('quick', 1);
    await b.clock.pass(1_100);
    expect([b.jobs.actors.all, b.executors.executors]).toEqual([[], []]);
  });

  it('ends with its node', async () => {
    const b = new Bench();
    await b.ask('quick', 1);
    let closed = false;
    void b.jobs.actors.close().then(() => (closed = true));
    await b.clock.settle();
    expect([closed, b.executors.executors]).toEqual([true, []]);
    await b.ask('quick', 2);
    expect(b.ends(2)).toEqual(['exit maintenance']);
  });

  it('leaves no timer that would keep it in memory', async () => {
    const b = new Bench();
    await b.ask('quick', 1);
    void b.jobs.actors.close();
    await b.clock.pass(60_000);
    expect(b.clock.waiting).toBe(0);
  });
});

describe('who watches an actor', () => {
  it('hears at once that there is none, and starts none', async () => {
    const b = new Bench();
    await b.ask('$down', 1);
    expect([b.told(1), b.lives, b.jobs.all]).toEqual([[{ reason: 'none' }], 0, []]);
  });

  it.each([
    ['dies', { reason: 'crashed', cause: 'its executor died: it died' }],
    ['throws', { reason: 'crashed', cause: 'boom' }],
  ])('hears once that it has crashed (%s), though it begins anew', async (how, down) => {
    const b = new Bench({ throws: 'crash' });
    await b.ask('quick', 1);
    await b.ask('$down', 2);
    expect(b.told(2)).toEqual([]);
    await b.ask(how, 3);
    await b.clock.pass(10);
    await b.ask(how, 4);
    await b.clock.pass(10);
    expect([b.told(2), b.jobs.all]).toEqual([[down], []]);
  });

  it('hears that it was idle', async () => {
    const b = new Bench({ idleMs: 1_000 });
    await b.ask('quick', 1);
    await b.ask('$down', 2);
    await b.clock.pass(1_000);
    expect(b.told(2)).toEqual([{ reason: 'idle' }]);
  });

  it('hears nothing any more once it has left', async () => {
    const b = new Bench();
    await b.ask('quick', 1);
    await b.ask('$down', 2);
    await b.kill(2);
    await b.ask('throws', 3);
    expect([b.told(2), b.jobs.all]).toEqual([[], []]);
  });
});

describe('what an actor does by itself', () => {
  /** It says that it has begun something of its own, and nothing more. */
  const busy: Script = {
    steps: [{ do: 'ask', operation: 'own' as never, payload: Buffer.of(1), next: () => [] }],
  };

  it('has the time of a message, and is a crash beyond it', async () => {
    const b = new Bench({ limits: { wall: 50 } }, busy);
    await b.ask('quick', 1);
    await b.clock.pass(49);
    expect([b.lives, b.phase]).toEqual([1, 'ready']);
    await b.clock.pass(1);
    expect([b.lives, b.phase]).toEqual([2, 'ready']);
  });
});

describe('an actor whose node reloads its jobs', () => {
  it('goes on in the new module when what runs is over, where it keeps snapshots', async () => {
    const b = new Bench({}, undefined, {}, true);
    await b.ask('slow', 1);
    await b.ask('$down', 2);
    b.jobs.actors.renew();
    await b.ask('quick', 3);
    expect([b.lives, b.ends(3)]).toEqual([1, []]);
    await b.clock.pass(100);
    expect([b.ends(1), b.told(2), b.ends(3)]).toEqual([['reply late'], [{ reason: 'reloaded' }], ['reply done']]);
    b.jobs.actors.renew();
    await b.clock.settle();
    expect([b.lives, b.phase]).toEqual([3, 'ready']);
  });

  it('lives by the rules of the new module from its next life on, as that is where it begins', async () => {
    const read: string[] = [];
    const snapshots = memorySnapshots();
    const of = (name: string) => ({ ...snapshots.of(name), read: async () => void read.push(name) });
    const b = new Bench({}, undefined, {}, false, { ...snapshots, of });
    await b.ask('quick', 1);
    b.rule({}, true);
    await b.ask('dies', 2);
    expect(read).toEqual([]);
    await b.clock.pass(10);
    expect([b.lives, read]).toEqual([2, ['a/k']]);
  });

  it('has a mailbox and a supervisor by them, too', async () => {
    const b = new Bench({ throws: 'crash', mailbox: { size: 2 }, restart: { maxRestarts: 1 } });
    await b.ask('quick', 1);
    b.rule({ throws: 'crash', mailbox: { size: 1 }, restart: { maxRestarts: 2 } });
    for (const counter of [2, 3, 4]) await b.ask('slow', counter);
    expect([3, 4].map((counter) => b.ends(counter))).toEqual([[], []]);
    await b.clock.pass(300);
    await b.ask('throws', 5);
    for (const counter of [6, 7, 8]) await b.ask('slow', counter);
    expect([7, 8].map((counter) => b.ends(counter))).toEqual([[], ['exit overloaded mailbox']]);
    await b.clock.pass(200);
    await b.ask('throws', 9);
    expect([b.lives, b.phase]).toEqual([3, 'ready']);
    await b.ask('throws', 10);
    expect([b.lives, b.phase]).toEqual([3, 'terminated']);
  });

  it('stays in the old one where it does not, unless there is no such kind any more', async () => {
    const b = new Bench();
    await b.ask('quick', 1);
    b.jobs.actors.renew();
    await b.clock.settle();
    expect([b.lives, b.phase]).toEqual([1, 'ready']);
    (b.executors.jobs as Map<string, unknown>).clear();
    b.jobs.actors.renew();
    await b.clock.settle();
    expect([b.lives, b.jobs.actors.all]).toEqual([1, []]);
  });
});

describe('an actor that moves', () => {
  it('ends when what runs is over, refuses what waits, and only then says that it is gone', async () => {
    const b = new Bench({}, { steps: [{ do: 'hang' }], stops: 50 });
    await b.ask('slow', 1);
    await b.ask('quick', 2);
    await b.ask('$move', 3);
    expect([b.ends(2), b.told(3)]).toEqual([['exit maintenance moved'], []]);
    await b.clock.pass(100);
    expect([b.ends(1), b.told(3), b.phase]).toEqual([['reply late'], [], 'passivating']);
    await b.clock.pass(50);
    expect([b.told(3), b.jobs.actors.all, b.executors.executors]).toEqual([[{ reason: 'moved' }], [], []]);
  });

  it('says so of a node that drains, too', async () => {
    const b = new Bench({}, { steps: [{ do: 'hang' }], stops: 50 });
    await b.ask('quick', 1);
    b.jobs.termination.drain(10_000);
    void b.jobs.actors.close();
    await b.ask('$move', 2);
    await b.ask('quick', 3);
    await b.clock.pass(50);
    expect([b.told(2), b.ends(3)]).toEqual([[{ reason: 'closing' }], ['exit maintenance']]);
  });
});
