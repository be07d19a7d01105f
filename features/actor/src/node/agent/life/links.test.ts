import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { JobsBench, newSession } from '../../../../../../packages/worker/test/jobs-bench.ts';
import type { Session } from '../../../../../../packages/worker/src/node/sessions.ts';
import type { Script } from '../../../../../../tools/testkit/src/scripted/script.ts';
import type { ActorManner } from '../../define/actor-rules.ts';
import { rulesOf } from '../../define/actor-rules.ts';

const codec = new ValueCodec();
const nothing: Script = { steps: [] };

interface Kind {
  readonly manner?: ActorManner;
  /** What its `trapExit` does; absent: it has none. */
  readonly trap?: Script;
  /** Milliseconds that its `init` takes. */
  readonly takes?: number;
}

function scriptsOf({ manner = {}, trap, takes = 0 }: Kind): Record<string, Script> {
  const actor = { kind: 'a', concurrent: false, rules: rulesOf('a', manner, { traps: trap !== undefined }) };
  return {
    a: { isolation: 'shared', takes, steps: [{ do: 'hang' }] },
    'a.$trap': trap ?? nothing,
    'a.quick': { actor, steps: [{ do: 'end', value: 'done' }] },
    'a.slow': {
      actor,
      steps: [
        { do: 'wait', ms: 100 },
        { do: 'end', value: 'late' },
      ],
    },
  };
}

/** A node with the actor `a/k`, whose links to `b/1` a coordinator holds. */
class Bench extends JobsBench {
  constructor(kind: Kind = {}) {
    super({ scripts: scriptsOf(kind) });
  }

  ask(what: string, counter: number, args?: unknown, session: Session = this.session): Promise<void> {
    const parts = [{ counter, shard: codec.pack({ actor: 'k' }) }];
    return this.cast(`a.${what}`, [], { parts, args: codec.pack(args) }, session);
  }

  link(counter: number, session?: Session): Promise<void> {
    return this.ask('$link', counter, { kind: 'b', key: '1' }, session);
  }

  exit(counter: number, reason: string, cause?: string): Promise<void> {
    return this.ask('$exit', counter, { kind: 'b', key: '1', reason, cause });
  }

  told(counter: number): unknown[] {
    return this.sent.flatMap((message) =>
      message.type === 'reply' && message.counter === counter ? [codec.unpack(message.value)] : [],
    );
  }

  get phase(): string | undefined {
    return this.jobs.actors.all[0]?.phase;
  }

  get lives(): number {
    return this.executors.started.filter(({ job }) => job === 'a').length;
  }

  /** What its `trapExit` was called with. */
  get trapped(): unknown[] {
    return this.executors.started.flatMap(({ job, args }) => (job === 'a.$trap' ? [codec.unpack(args)] : []));
  }

  /** What the life that it has now is asked to end with, once it is. */
  endOfThis(): () => string | undefined {
    const [executor] = this.executors.executors;
    return () => executor?.heard.find((word) => word.startsWith('abort'))?.replace(/^abort \d+ /, '');
  }
}

describe('an actor that is linked to another one', () => {
  it('is begun where it is not there, and is not idle', async () => {
    const b = new Bench({ manner: { idleMs: 1_000 } });
    await b.link(1);
    await b.clock.pass(5_000);
    expect([b.lives, b.told(1)]).toEqual([1, []]);
    await b.kill(1);
    await b.clock.pass(999);
    expect(b.jobs.actors.all).toHaveLength(1);
    await b.clock.pass(1);
    expect([b.jobs.actors.all, b.told(1), b.jobs.all]).toEqual([[], [], []]);
  });

  it('crashes when the other one has, and begins anew without a link', async () => {
    const b = new Bench();
    await b.link(1);
    await b.ask('$down', 2);
    const end = b.endOfThis();
    await b.exit(3, 'crashed', 'boom');
    const cause = 'the linked actor b/1 crashed: boom';
    expect([b.told(1), b.told(2), b.told(3)]).toEqual([
      [{ reason: 'unlinked' }],
      [{ reason: 'crashed', cause }],
      [{ reason: 'told' }],
    ]);
    expect([end(), b.lives]).toEqual(['crashed', 2]);
    await b.exit(4, 'crashed', 'boom');
    expect(b.lives).toBe(2);
  });

  it.each(['idle', 'closing', 'moved', 'linked', 'none', 'unreachable'])(
    'ends with it where it is over in another way (%s), when what runs is; and what waits begins it anew',
    async (reason) => {
      const b = new Bench();
      await b.link(1);
      await b.ask('$down', 2);
      await b.ask('slow', 3);
      const end = b.endOfThis();
      await b.exit(4, reason);
      await b.ask('quick', 5);
      expect([b.lives, end(), b.ends(5)]).toEqual([1, undefined, []]);
      await b.clock.pass(100);
      expect([b.ends(3), end(), b.told(2)]).toEqual([['reply late'], 'linked', [{ reason: 'linked' }]]);
      expect([b.ends(5), b.lives]).toEqual([['reply done'], 2]);
    },
  );

  it('ends when the coordinator that holds the link is lost, since nobody can tell any more of the other one', async () => {
    const b = new Bench();
    const other = newSession(2);
    await b.link(1, other);
    await b.ask('$down', 2);
    const end = b.endOfThis();
    b.jobs.termination.endSession(other, 'lease_lost', 'lease');
    await b.clock.settle();
    expect([end(), b.told(2), b.jobs.actors.all]).toEqual(['linked', [{ reason: 'linked' }], []]);
  });

  it('lives on where the link was taken back, or is to somebody else, or somebody else says so', async () => {
    const b = new Bench();
    await b.link(1);
    await b.kill(1);
    await b.exit(2, 'crashed');
    await b.link(3, newSession(2));
    await b.exit(4, 'crashed');
    await b.link(5);
    await b.ask('$exit', 6, { kind: 'b', key: '2', reason: 'crashed' });
    await b.ask('$exit', 7, 'nonsense');
    expect([b.lives, b.told(3), b.told(5), b.phase]).toEqual([1, [], [], 'ready']);
  });

  it('tells how it ends, as it tells those who watch it', async () => {
    const b = new Bench();
    await b.link(1);
    await b.ask('$move', 2);
    expect([b.told(1), b.told(2)]).toEqual([[{ reason: 'moved' }], [{ reason: 'moved' }]]);
  });

  it('is begun on no node that drains', async () => {
    const b = new Bench();
    void b.jobs.actors.close();
    await b.link(1);
    expect([b.ends(1), b.lives]).toEqual([['exit maintenance'], 0]);
  });
});

describe('an actor that traps exits', () => {
  it('is told of the end of the other one, and lives on', async () => {
    const b = new Bench({ trap: nothing });
    await b.link(1);
    await b.exit(2, 'crashed', 'boom');
    const other = newSession(2);
    await b.link(3, other);
    b.jobs.termination.endSession(other, 'down', 'guardian');
    await b.clock.settle();
    expect(b.trapped).toEqual([
      { kind: 'b', key: '1', reason: 'crashed', cause: 'boom' },
      { kind: 'b', key: '1', reason: 'unreachable', cause: 'The session was ended by: guardian.' },
    ]);
    expect([b.lives, b.phase]).toEqual([1, 'ready']);
  });

  it('is told when it is up, should it not be yet', async () => {
    const b = new Bench({ trap: nothing, takes: 50 });
    await b.link(1);
    await b.exit(2, 'moved');
    expect(b.trapped).toEqual([]);
    await b.clock.pass(50);
    expect([b.trapped, b.lives]).toEqual([[{ kind: 'b', key: '1', reason: 'moved' }], 1]);
  });

  it('crashes of what it throws there, whatever its kind says of handlers that throw', async () => {
    const b = new Bench({ trap: { steps: [{ do: 'fail', message: 'bang' }] } });
    await b.link(1);
    await b.ask('$down', 2);
    await b.exit(3, 'crashed');
    expect([b.told(2), b.lives]).toEqual([[{ reason: 'crashed', cause: 'bang' }], 2]);
  });
});
