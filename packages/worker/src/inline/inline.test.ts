import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../test/jobs-bench.ts';
import { job } from '../job/job.ts';
import { loadJobs } from '../../../muster/src/node/load-jobs.ts';
import { Limits } from '../node/jobs/limits.ts';
import { ScriptedExecutors } from '../../../../tools/testkit/src/scripted/scripted-executors.ts';
import { InlineExecutor } from './inline-executor.ts';
import { WithInline } from './with-inline.ts';

const never = (): Promise<never> => new Promise(() => undefined);

/** A node that runs inline jobs itself, and all others in scripted executors. */
class Scene extends JobsBench {
  readonly holds: string[] = [];
  readonly ignored: string[] = [];
  readonly all: WithInline;
  readonly inline: InlineExecutor;
  readonly others: ScriptedExecutors;
  readonly aborted: string[] = [];
  reloads = 0;

  constructor(limits?: Limits) {
    const scripts = Object.fromEntries(
      names.map((name) => [name, { isolation: 'inline', stream: name === 'rows', steps: [] } as const]),
    );
    let all: WithInline | undefined;
    // All objects use the bench's clock.
    super({ scripts, ...(limits && { limits }), use: later(() => all as WithInline) });
    this.others = new ScriptedExecutors({ clock: this.clock, scripts });
    this.inline = new InlineExecutor({
      node: 'a',
      dataDir: '/nowhere',
      pid: 1,
      clock: this.clock,
      jobs: loadJobs(this.#jobs()),
      held: ({ ms, tasks }) => this.holds.push(`${tasks.map((task) => task.job).join()}: ${ms} ms`),
      ignored: (task) => this.ignored.push(task.job),
    });
    this.all = all = new WithInline(this.others, this.inline, () => (this.reloads += 1));
  }

  #jobs(): Record<(typeof names)[number], unknown> {
    const inline = (run: (args: unknown, ctx: { signal: AbortSignal }) => unknown): unknown =>
      job({ isolation: 'inline', run: run as () => Promise<unknown> });
    return {
      answers: inline(async () => 'here'),
      throws: inline(async () => Promise.reject(new Error('told so'))),
      throwsAtOnce: inline(() => {
        throw new Error('at once');
      }),
      heeds: inline(
        (_args, { signal }) =>
          new Promise((_resolve, reject) =>
            signal.addEventListener('abort', () => {
              this.aborted.push('heeds');
              reject(new Error('well then'));
            }),
          ),
      ),
      hidesRows: inline(async () => (async function* () {})()),
      deaf: inline(never),
      computes: inline(async () => this.clock.advance(400)),
      leaks: inline(async () => {
        void Promise.resolve().then(() => this.inline.blame(new Error('nobody cares')));
        return never();
      }),
      rows: job({
        isolation: 'inline',
        async *run() {
          yield* [1, 2, 3];
        },
      }),
    };
  }
}

const names = ['answers', 'throws', 'throwsAtOnce', 'heeds', 'hidesRows', 'deaf', 'computes', 'leaks', 'rows'] as const;

/** Executors that are created after the node. */
function later(all: () => WithInline): WithInline {
  return new Proxy({} as WithInline, {
    get(_target, name) {
      const value: unknown = Reflect.get(all(), name, all());
      return typeof value === 'function' ? (value.bind(all()) as unknown) : value;
    },
  });
}

describe('An inline job', () => {
  it('runs in the agent, with its value, its error or its rows', async () => {
    const s = new Scene();
    for (const [index, name] of (['answers', 'throws', 'throwsAtOnce', 'rows'] as const).entries())
      await s.cast(name, index + 1);
    await s.start(4);
    expect([1, 2, 3].flatMap((counter) => s.ends(counter))).toEqual([
      'reply here',
      'exit job_failed Error',
      'exit job_failed Error',
    ]);
    expect(s.said(4)).toEqual(['stream-init', 'rows 1', 'rows 2,3', 'last after 3']);
    expect([s.others.executors.length, s.jobs.all]).toEqual([0, []]);
  });

  it('fails if it returns rows without declaring it, so that its caller can ask for those', async () => {
    const s = new Scene();
    await s.cast('hidesRows', 1);
    expect(s.ends(1)).toEqual(['exit job_failed TypeError']);
  });

  it('is aborted by a kill, without effect on others', async () => {
    const s = new Scene();
    await s.cast('heeds', 1);
    await s.cast('deaf', 2);
    expect(await s.kill(1, 0)).toEqual(['killed']);
    expect([s.aborted, s.ignored, s.stateOf(2)]).toEqual([['heeds'], [], 'running']);
  });

  it('that ignores this is reported after the grace, and abandoned', async () => {
    const s = new Scene();
    await s.cast('deaf', [1, 2]);
    const confirmed = await s.kill(1, 100);
    await s.clock.pass(99);
    expect([confirmed, s.ignored]).toEqual([[], []]);
    await s.clock.pass(1);
    expect([confirmed, s.ignored, s.stateOf(1), s.stateOf(2)]).toEqual([['killed'], ['deaf'], 'gone', 'running']);
  });

  it('that blocks the event loop is reported with the time', async () => {
    const s = new Scene();
    await s.cast('computes', 1);
    expect([s.holds, s.all.holds]).toEqual([['computes: 400 ms'], { times: 1, longest: 400 }]);
  });

  it('fails for its own uncaught errors, but not for those of the agent', async () => {
    const s = new Scene();
    await s.cast('deaf', 1);
    await s.cast('leaks', 2);
    expect([s.ends(1), s.ends(2)]).toEqual([[], ['exit job_failed Error']]);
    expect(s.inline.blame(new Error('of the agent'))).toBe(false);
  });

  it('runs in an executor if its lane or node limits what a process may use', async () => {
    const s = new Scene(new Limits({ memory: 2 ** 30 }));
    await s.cast('answers', 1);
    expect(s.others.executors.map(({ isolation }) => isolation)).toEqual(['shared']);
  });

  it('runs in an executor after a reload, because the agent would run the old module', async () => {
    const s = new Scene();
    await s.cast('deaf', 1);
    await s.all.reload();
    await s.all.reload();
    await s.cast('answers', 2);
    expect([s.reloads, s.others.executors.length, s.stateOf(1)]).toEqual([1, 1, 'running']);
  });
});
