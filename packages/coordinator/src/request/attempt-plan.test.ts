import type { ErrorCode } from '@muster/rexi';
import { ClusterError, codes } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { PlanEffect } from './attempt-plan.ts';
import { AttemptPlan } from './attempt-plan.ts';

const nodes = ['n0', 'n1', 'n2'];
const lost = new ClusterError('executor_lost', 'lost');
const besideAnother = new ClusterError('executor_lost', 'lost', { detail: 'it was ended by SIGKILL: grace of a-1' });

function words(effects: readonly PlanEffect[]): string[] {
  return effects.map((effect) => {
    if (effect.do === 'cast') return `cast ${effect.ordinal} at ${effect.node}`;
    if (effect.do === 'fail') return `fail ${effect.error.code}`;
    return 'ordinal' in effect ? `${effect.do} ${effect.ordinal}` : effect.do;
  });
}

describe('The attempt plan of a part', () => {
  it('casts one attempt, starts it when it is ready, and completes with it', () => {
    const part = new AttemptPlan({ nodes, race: false });
    expect(words(part.begin(true))).toEqual(['cast 0 at n0', 'arm']);
    expect(words(part.ready(0))).toEqual(['start 0']);
    expect(part.late()).toEqual([]);
    expect(part.complete(0)).toEqual([]);
    expect(part.replaced).toBe(0);
  });

  it('does not repeat a job that was killed to stop its neighbour, unless the caller allows retries', () => {
    for (const [retry, next] of [
      [undefined, 'fail executor_lost'],
      [{ executor_lost: 1 }, 'cast 1 at n1'],
    ] as const) {
      const part = new AttemptPlan({ nodes, race: false, retry });
      part.begin(false);
      expect(words(part.failed(0, besideAnother))).toEqual([next]);
    }
  });

  it('replaces an attempt of a job that is not repeatable only if it has not begun, or as often as the caller says', () => {
    const after = (error: ClusterError, more: object = {}, stream = false): string[] => {
      const part = new AttemptPlan({ nodes, race: false, patient: true, ...more });
      part.begin(stream, false, false);
      const first = words(part.failed(0, error));
      return first[0] === 'rest' ? [...words(part.rested()), ...words(part.failed(1, error))] : first;
    };
    const down = new ClusterError('down', 'down');
    expect(after(lost)).toEqual(['fail executor_lost']);
    expect(after(lost, { retry: { executor_lost: 1 } })).toEqual(['cast 1 at n1', 'fail executor_lost']);
    expect(after(down)).toEqual(['fail down']);
    expect(after(down, {}, true)).toEqual(['cast 1 at n1']);
    expect(after(new ClusterError('overloaded', 'full'))).toEqual(['cast 1 at n1']);
  });

  it.each(['unreachable', 'down', 'maintenance'] as const)(
    'repeats a crashed job on its own node, as often as the caller says, if the other one answers %s',
    (code) => {
      const part = new AttemptPlan({ nodes: ['n0', 'n1'], race: false, retry: { executor_lost: 1 }, waits: false });
      const absent = new ClusterError(code, 'absent');
      part.begin(false);
      expect(words(part.failed(0, lost))).toEqual(['cast 1 at n1']);
      expect(words(part.notCast(1, absent))).toEqual(['rest']);
      expect(words(part.rested())).toEqual(['cast 2 at n0']);
      expect(words(part.failed(2, lost))).toEqual(['cast 3 at n1']);
      expect(words(part.notCast(3, absent))).toEqual(['fail executor_lost']);
    },
  );

  it('casts no second attempt for a late first one if the part is exclusive', () => {
    const part = new AttemptPlan({ nodes, race: false, exclusive: true });
    expect(words(part.begin(true))).toEqual(['cast 0 at n0']);
  });

  it('asks each replica of a resumable job once more after new rows, the failed one last', () => {
    const part = new AttemptPlan({ nodes, race: false });
    part.begin(true, true);
    part.ready(0);
    part.handedOn();
    expect(words(part.failed(0, lost))).toEqual(['cast 1 at n1', 'arm']);
    expect(words(part.failed(1, lost))).toEqual(['cast 2 at n2', 'arm']);
    expect(words(part.failed(2, lost))).toEqual(['cast 3 at n0']);
    expect(words(part.failed(3, lost))).toEqual(['fail executor_lost']);
  });

  it('that is retried asks the node last that has failed last', () => {
    const part = new AttemptPlan({ nodes, race: true, retry: { overloaded: 1 } });
    const full = new ClusterError('overloaded', 'full');
    part.begin(false);
    for (const ordinal of [0, 2]) expect(part.failed(ordinal, full)).toEqual([]);
    expect(words(part.failed(1, full))).toEqual(['rest']);
    expect(words(part.rested())).toEqual(['cast 3 at n0']);
    expect(words(part.failed(3, full))).toEqual(['cast 4 at n2']);
    expect(words(part.failed(4, full))).toEqual(['cast 5 at n1']);
  });

  it('waits longer before each retry, whatever the error was', () => {
    const part = new AttemptPlan({ nodes: ['n0'], race: false, retry: { overloaded: 2, unavailable: 2 } });
    part.begin(false);
    const rests = (['overloaded', 'unavailable', 'overloaded', 'unavailable'] as const).map((code, ordinal) => {
      const effects = part.failed(ordinal, new ClusterError(code, 'not now'));
      part.rested();
      return effects;
    });
    expect(rests).toEqual([1, 2, 3, 4].map((retry) => [{ do: 'rest', retry }]));
  });

  it('starts nothing for a function, whose value is already there', () => {
    const part = new AttemptPlan({ nodes, race: false });
    expect(words(part.begin(false))).toEqual(['cast 0 at n0']);
    expect(part.ready(0)).toEqual([]);
  });

  it('casts another attempt if the first one is late, and keeps the one that is ready first', () => {
    const part = new AttemptPlan({ nodes, race: false });
    part.begin(true);
    expect(words(part.late())).toEqual(['cast 1 at n1', 'arm']);
    expect(words(part.ready(1))).toEqual(['cancel 0', 'start 1']);
    expect(words(part.ready(0))).toEqual(['cancel 0']);
  });

  it('follows an actor that moved before the message began, and reports the error from the new node', () => {
    const refused = new ClusterError('maintenance', 'The node is draining.');
    const part = new AttemptPlan({ nodes: ['n0'], race: false, moves: true });
    part.begin(false);
    expect(words(part.failed(0, refused))).toEqual(['follow']);
    expect(words(part.followed('n1', refused))).toEqual(['cast 1 at n1']);
    expect(words(part.failed(1, lost))).toEqual(['fail executor_lost']);
    const stays = new AttemptPlan({ nodes: ['n0'], race: false, moves: true });
    stays.begin(false);
    stays.failed(0, refused);
    expect(words(stays.followed(undefined, refused))).toEqual(['fail maintenance']);
  });

  it('does not follow after the drain timeout, because the message would run twice', () => {
    const part = new AttemptPlan({ nodes: ['n0'], race: false, moves: true });
    part.begin(false);
    const drained = new ClusterError('maintenance', 'The node has drained for its time.', { detail: 'drain' });
    expect(words(part.failed(0, drained))).toEqual(['fail maintenance']);
  });

  it.each([
    ['lane', { down: 0, executor_lost: 0 }, 'cast 1 at n1'],
    ['lane-kill', { executor_lost: 0 }, 'cast 1 at n1'],
    ['lane-kill', { down: 0, executor_lost: 0 }, 'fail unavailable'],
  ])('repeats a job that a lane has killed unless its caller repeats no lost job: %s, %o', (detail, retry, next) => {
    const part = new AttemptPlan({ nodes, race: false, retry });
    part.begin(false);
    expect(words(part.failed(0, new ClusterError('unavailable', 'The lane is down.', { detail })))).toEqual([next]);
  });

  it('casts attempts at all replicas in a race', () => {
    const part = new AttemptPlan({ nodes, race: true });
    expect(words(part.begin(true))).toEqual(['cast 0 at n0', 'cast 1 at n1', 'cast 2 at n2']);
    expect(words(part.ready(2))).toEqual(['cancel 0', 'cancel 1', 'start 2']);
  });

  it('replaces failed attempts until no replica is left', () => {
    const part = new AttemptPlan({ nodes, race: false });
    part.begin(true);
    part.ready(0);
    expect(words(part.failed(0, lost))).toEqual(['cast 1 at n1', 'arm']);
    expect(words(part.failed(1, lost))).toEqual(['cast 2 at n2']);
    expect(words(part.failed(2, lost))).toEqual(['fail executor_lost']);
    expect(part.replaced).toBe(2);
  });

  it.each(['limit', 'poisoned'] as const)(
    'fails at once with %s, because every replica would fail the same way',
    (code) => {
      const part = new AttemptPlan({ nodes, race: false, sharded: true });
      part.begin(true);
      part.ready(0);
      expect(words(part.failed(0, new ClusterError(code, 'too much')))).toEqual([`fail ${code}`]);
    },
  );

  it('waits for a replica whose node is away, attempt, ends with the first error of an attempt if that is in vain', () => {
    const part = new AttemptPlan({ nodes, race: false });
    const away = new ClusterError('down', 'The node is dialling.');
    part.begin(false);
    expect(words(part.notCast(0, away))).toEqual(['cast 1 at n1']);
    expect(words(part.failed(1, lost))).toEqual(['cast 2 at n2']);
    expect(part.notCast(2, away)).toEqual([{ do: 'await', nodes: ['n0', 'n2'], error: lost, again: true }]);
    expect(words(part.reached([], lost))).toEqual(['fail executor_lost']);
  });

  it('asks a replica again when its node is back, within one time for all waits', () => {
    const part = new AttemptPlan({ nodes: ['n0'], race: false });
    const down = new ClusterError('down', 'The session was lost.');
    part.begin(false);
    expect(part.failed(0, down)).toEqual([{ do: 'await', nodes: ['n0'], error: down, again: true }]);
    expect(words(part.reached(['n0'], down))).toEqual(['cast 1 at n0']);
    expect(part.failed(1, down)).toEqual([{ do: 'await', nodes: ['n0'], error: down, again: false }]);
  });

  it.each([
    ['has left for an actor: it may have been handled', { moves: true }],
    ['may not be repeated', { retry: { down: 0 } }],
  ])('does not wait for a lost node when the message %s', (_, options) => {
    const part = new AttemptPlan({ nodes: ['n0'], race: false, ...options });
    part.begin(false);
    expect(words(part.failed(0, new ClusterError('down', 'The session was lost.')))).toEqual(['fail down']);
  });

  it('says why none could be cast where that is all there is to say', () => {
    const part = new AttemptPlan({ nodes: ['n0'], race: false });
    part.begin(false);
    const away = new ClusterError('down', 'The node is dialling.');
    expect(words(part.notCast(0, away))).toEqual(['await']);
    expect(words(part.reached([], away))).toEqual(['fail down']);
  });

  it('does not replace an attempt after one of its rows was delivered', () => {
    const part = new AttemptPlan({ nodes, race: false });
    part.begin(true);
    part.ready(0);
    part.handedOn();
    expect(words(part.failed(0, lost))).toEqual(['fail executor_lost']);
  });

  it('casts nothing while another attempt is still running', () => {
    const part = new AttemptPlan({ nodes, race: false });
    part.begin(true);
    part.late();
    expect(part.failed(0, lost)).toEqual([]);
    expect(words(part.failed(1, lost))).toEqual(['cast 2 at n2']);
  });

  it('asks another replica only for errors that another node may avoid', () => {
    const cured = (Object.keys(codes) as ErrorCode[]).filter((code) => {
      const part = new AttemptPlan({ nodes, race: false });
      part.begin(false);
      return words(part.failed(0, new ClusterError(code, 'x')))[0] === 'cast 1 at n1';
    });
    expect(cured.sort()).toEqual(
      [
        'down',
        'executor_lost',
        'lease_lost',
        'maintenance',
        'overloaded',
        'protocol_error',
        'timeout',
        'unavailable',
        'unknown_job',
        'unreachable',
      ].sort(),
    );
  });
});

describe('what a job has thrown', () => {
  const thrown = new ClusterError('job_failed', 'thrown');

  it('treats an error of the job as final, except for shards, whose replicas may differ', () => {
    const [plain, sharded] = [
      new AttemptPlan({ nodes, race: false }),
      new AttemptPlan({ nodes, race: false, sharded: true }),
    ];
    plain.begin(false);
    sharded.begin(false);
    expect(words(plain.failed(0, thrown))).toEqual(['fail job_failed']);
    expect(words(sharded.failed(0, thrown))).toEqual(['cast 1 at n1']);
    sharded.failed(1, thrown);
    expect(words(sharded.failed(2, thrown))).toEqual(['fail job_failed']);
  });
});

type Event =
  | { readonly on: 'ready' | 'failed' | 'complete'; readonly ordinal: number }
  | { readonly on: 'late' | 'handedOn' | 'end' };
const ordinal = fc.nat(3);
const event: fc.Arbitrary<Event> = fc.oneof(
  fc.record({ on: fc.constantFrom('ready' as const, 'failed' as const, 'complete' as const), ordinal }),
  fc.record({ on: fc.constantFrom('late' as const, 'handedOn' as const) }),
  { arbitrary: fc.record({ on: fc.constant('end' as const) }), weight: 1 },
);

describe('The attempt plan under random events', () => {
  it('answers a part at most once, and ends every attempt as complete, failed or cancelled', () => {
    const plan = fc.record({ race: fc.boolean(), stream: fc.boolean(), events: fc.array(event, { maxLength: 30 }) });
    fc.assert(
      fc.property(plan, ({ race, stream, events }) => {
        const part = new AttemptPlan({ nodes, race });
        /** The state of each attempt as the outside sees it. */
        const open = new Set<number>();
        const cast = new Set<number>();
        let running: number | undefined;
        let handed = false;
        let over = false;
        const take = (effects: readonly PlanEffect[]): void => {
          for (const effect of effects) {
            if (effect.do === 'cast') {
              expect(cast.has(effect.ordinal)).toBe(false);
              expect(over).toBe(false);
              expect(handed).toBe(false);
              cast.add(effect.ordinal);
              open.add(effect.ordinal);
            } else if (effect.do === 'start') {
              expect(stream && open.has(effect.ordinal) && running === undefined).toBe(true);
              running = effect.ordinal;
            } else if (effect.do === 'cancel') {
              open.delete(effect.ordinal);
              if (running === effect.ordinal) running = undefined;
            } else if (effect.do === 'fail') {
              expect(over).toBe(false);
              over = true;
            }
          }
        };
        take(part.begin(stream));
        for (const step of events) {
          // Generates only possible events: an ended attempt sends nothing, and only the chosen one completes or is
          // read.
          if ('ordinal' in step && !open.has(step.ordinal)) continue;
          if (step.on === 'ready' && step.ordinal === part.chosen) continue;
          if (step.on === 'ready') take(part.ready(step.ordinal));
          else if (step.on === 'failed') {
            open.delete(step.ordinal);
            if (running === step.ordinal) running = undefined;
            take(part.failed(step.ordinal, lost));
          } else if (step.on === 'complete' && step.ordinal === part.chosen) {
            open.delete(step.ordinal);
            running = undefined;
            over = true;
            take(part.complete(step.ordinal));
          } else if (step.on === 'late') take(part.late());
          else if (step.on === 'handedOn' && part.chosen !== undefined && !over) {
            handed = true;
            part.handedOn();
          } else if (step.on === 'end') {
            over = true;
            take(part.end());
          }
          if (part.chosen !== undefined && !over) expect([...open]).toEqual([part.chosen]);
        }
        over = true;
        take(part.end());
        expect([...open]).toEqual([]);
      }),
      { numRuns: 2_000 },
    );
  });
});

describe('An attempt that was cancelled for a faster one', () => {
  it('can be cast again if the faster one fails before it delivered a row', () => {
    const part = new AttemptPlan({ nodes: ['slow', 'broken'], race: true, sharded: true });
    part.begin(true);
    expect(part.ready(1)).toEqual([
      { do: 'cancel', ordinal: 0 },
      { do: 'start', ordinal: 1 },
    ]);
    const [again] = part.failed(1, new ClusterError('executor_lost', 'gone'));
    expect(again).toEqual({ do: 'cast', ordinal: 2, node: 'slow' });
  });
});
