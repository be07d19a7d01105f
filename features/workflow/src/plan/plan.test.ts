import { describe, expect, it } from 'vitest';
import type { CodePrint, Completed } from './changes.ts';
import { changesOf, fingerprintOf } from './changes.ts';
import { planOf, startingPoints } from './plan.ts';
import type { CheckpointOptions } from './registration.ts';
import { Registrations } from './registration.ts';

type Given = Readonly<Record<string, CheckpointOptions>>;

function registered(given: Given): Registrations {
  const registrations = new Registrations();
  for (const [name, options] of Object.entries(given)) registrations.add(name, options);
  return registrations;
}

/** The dependencies of each checkpoint. */
const waits = (registrations: Registrations) =>
  Object.fromEntries(registrations.checkpoints().map(({ name, after }) => [name, after.join(' ')]));

const printOf = (job: string): CodePrint => ({ code: job, parsed: job });

/** A run of which these were completed as they were registered then. */
function known(given: Given, done: string, before: Given = given, codeOf = printOf, codeThen = printOf) {
  const earlier = new Map(
    registered(before)
      .checkpoints()
      .map((checkpoint) => [checkpoint.name, checkpoint]),
  );
  const completed = done.split(' ').flatMap((name): Completed[] => {
    const checkpoint = earlier.get(name);
    return checkpoint === undefined ? [] : [{ name, fingerprint: fingerprintOf(checkpoint, codeThen(checkpoint.job)) }];
  });
  return { checkpoints: registered(given).checkpoints(), completed, codeOf };
}

const does = (plan: ReturnType<typeof planOf>) => Object.fromEntries(plan.steps.map((step) => [step.name, step.does]));

it('A date, a set, bytes and an object without a prototype stay as they were registered', () => {
  const made = () => ({ day: new Date(0), hosts: new Set(['a']), bytes: Buffer.from('a'), flags: { on: true } });
  const args = made();
  Object.setPrototypeOf(args.flags, null);
  const registrations = registered({ a: { args } });
  args.day.setTime(1);
  args.hosts.add('b');
  args.bytes.fill(0);
  args.flags.on = false;
  expect(registrations.checkpoints()[0]?.args).toEqual(made());
});

describe('A checkpoint waits for', () => {
  it('the one registered before it', () => {
    expect(waits(registered({ a: {}, b: {}, c: {} }))).toEqual({ a: '', b: 'a', c: 'b' });
  });

  it('what the one before it waits for, if they run in parallel; the next one waits for both', () => {
    const given = { a: {}, b: {}, c: { parallel: true }, d: { parallel: true }, e: {} };
    expect(waits(registered(given))).toEqual({ a: '', b: 'a', c: 'a', d: 'a', e: 'b c d' });
  });

  it('those that it names', () => {
    expect(waits(registered({ a: {}, b: { after: [] }, c: { after: ['a', 'b'] } }))).toEqual({
      a: '',
      b: '',
      c: 'a b',
    });
  });

  it('one that was inserted before it, also if it names others', () => {
    const registrations = registered({ a: {}, b: {}, c: { after: ['a'] } });
    registrations.add('x', { insertBefore: 'c' });
    expect(waits(registrations)).toEqual({ a: '', b: 'a', x: 'b', c: 'a x' });
  });

  it('an earlier one that writes the same part of the document, or uses the same resource', () => {
    const parallel = { parallel: true };
    const registrations = registered({
      a: { writes: ['/machines/a'], resources: ['disk'] },
      b: { ...parallel, writes: ['/machines/b'] },
      c: { ...parallel, writes: ['/machines/*/state'] },
      d: { ...parallel, writes: ['/else'], reads: ['/machines/b'] },
      e: { ...parallel, resources: ['disk'] },
    });
    const [, , c, d, e] = registrations.checkpoints();
    expect(waits(registrations)).toEqual({ a: '', b: '', c: 'b a', d: 'c', e: 'a' });
    expect(c?.because).toEqual({ a: 'both write /machines/a', b: 'both write /machines/b' });
    expect(d?.because).toEqual({ c: 'one reads /machines/*/state, and the other writes it' });
    expect(e?.because).toEqual({ a: 'both change the resource disk' });
  });
});

it('A checkpoint that only declares what it reads waits for its writer', () => {
  expect(waits(registered({ a: { writes: ['/x'] }, b: { parallel: true, reads: ['/x'] } }))).toEqual({ a: '', b: 'a' });
});

describe('A wrong registration is rejected, and changes nothing:', () => {
  it.each<[string, CheckpointOptions, string]>([
    ['bad name!', {}, 'a name of 1 to 100 letters'],
    ['a', {}, 'There is a checkpoint "a" already'],
    ['x', { after: ['y'] }, '"x" names the checkpoint "y", which is not registered'],
    ['x', { insertBefore: 'b', after: ['b'] }, 'cannot wait for a checkpoint behind "b"'],
    ['x', { after: ['a'], parallel: true }, 'cannot be combined'],
    ['x', { retries: 3 } as CheckpointOptions, 'Unknown option "retries" for the checkpoint "x"'],
    ['x', { estimate: 0 }, 'estimate must be a positive number of seconds; got 0'],
    ['x', { writes: ['machines'] }, 'must look like "/machines/*/state"'],
  ])('%s %j', (name, options, message) => {
    const registrations = registered({ a: {}, b: {} });
    expect(() => registrations.add(name, options)).toThrow(message);
    expect(waits(registrations)).toEqual({ a: '', b: 'a' });
  });
});

describe('A plan', () => {
  const given = { a: {}, b: {}, c: {}, d: {} };

  it('runs what is not completed, and holds what is behind the pause', () => {
    const plan = planOf(known(given, 'a'), { pauseBefore: 'c' });
    expect(does(plan)).toEqual({ a: 'keep', b: 'run', c: 'hold', d: 'hold' });
    expect(String(plan)).toBe(
      [
        'keep  a  after nothing  (it is completed)',
        'run   b  after a',
        'hold  c  after b  (the run pauses here)',
        'hold  d  after c  (it waits for c)',
      ].join('\n'),
    );
  });

  it('undoes what was completed from the given start on, the last one first', () => {
    const plan = planOf(known(given, 'a b c'), { from: 'b' });
    expect([plan.kept, plan.undo, does(plan)]).toEqual([1, ['c', 'b'], { a: 'keep', b: 'run', c: 'run', d: 'run' }]);
  });

  it('only undoes, if it is to go back', () => {
    const plan = planOf(known(given, 'a b c'), { backTo: 'b' });
    expect([plan.undo, does(plan)]).toEqual([['c', 'b'], { a: 'keep', b: 'hold', c: 'hold', d: 'hold' }]);
  });

  it.each<[string, Given]>([
    ['has changed', { a: { args: 2 }, b: { parallel: true } }],
    ['is not registered any more', { b: {} }],
  ])('does not go back over an earlier checkpoint that %s', (_, now) => {
    expect(planOf(known(now, 'a b', { a: {}, b: { parallel: true } }), { backTo: 'b' }).undo).toEqual(['b']);
  });

  it.each([
    ['a c d', []],
    ['a c b d', ['d', 'b']],
  ])('does not go back over what was completed before a checkpoint that was added in the middle: %s', (done, undo) => {
    expect(planOf(known(given, done), { backTo: 'b' }).undo).toEqual(undo);
  });

  it.each(['backTo', 'from'])('finishes `%s` of a checkpoint that waits for one that was undone with it', (way) => {
    const halfway = { ...known(given, 'a'), begun: [{ name: 'c', resources: ['db'] }], undone: ['b', 'c'] };
    expect(planOf(halfway, { [way]: 'c' }).restore).toEqual([{ resource: 'db', before: 'c' }]);
  });

  it('does not start behind a changed checkpoint while going back is unfinished', () => {
    const halfway = { ...known({ ...given, a: { args: 2 } }, 'a', given), undone: ['b', 'c'] };
    expect(() => planOf(halfway, { from: 'c', changed: 'again' })).toThrow('b is not completed');
  });

  it('goes back to a checkpoint that waits for a changed one', () => {
    const now = { ...given, a: { args: 2 } };
    expect(planOf(known(now, 'a b c', given), { backTo: 'c' }).undo).toEqual(['c']);
  });

  it.each<[string, Given, string]>([
    ['other arguments', { ...given, b: { args: { n: 2 } } }, 'b has other arguments than when it was completed'],
    ['another job', { ...given, b: { job: 'other' } }, 'b ran the job b, and now has the job other'],
    [
      'changed places with a later one',
      { a: {}, c: {}, b: {}, d: {} },
      'b was completed before c, and now comes after it',
    ],
    ['no registration', { a: {}, c: { after: ['a'] }, d: {} }, 'b is not registered any more'],
    ['another name', { a: {}, x: { job: 'b' }, c: {}, d: {} }, 'b is not registered any more'],
  ])('refuses a checkpoint that has %s, and repeats the run from there only if it is told to', (_, now, why) => {
    for (const codeOf of [printOf, () => printOf('edited')])
      expect(() => planOf(known(now, 'a b c', given, codeOf))).toThrow(new RegExp(`${why}.*changed: 'again'`));
    const plan = planOf(known(now, 'a b c', given), { changed: 'again' });
    expect(plan.kept).toBe(1);
    expect(does(plan)).toMatchObject({ a: 'keep', c: 'run' });
    expect(String(plan)).toContain(why);
  });

  it('keeps and names a checkpoint whose code has changed, unless it is told otherwise', () => {
    const edited = known(given, 'a b c', given, (job) => printOf(job === 'b' ? 'changed' : job));
    expect(planOf(edited).undo).toEqual([]);
    expect(String(planOf(edited))).toMatch(/^keep {2}b .*kept although it has other code/m);
    expect(planOf(edited, { from: 'c' }).undo).toEqual(['c']);
    expect(planOf(edited, { changed: 'again' }).undo).toEqual(['c', 'b']);
    expect(() => planOf(edited, { changed: 'refuse' })).toThrow('b has other code');
  });

  it('keeps and names a checkpoint that declares other paths', () => {
    const plan = planOf(known({ ...given, b: { reads: ['/a'] } }, 'a b c', given));
    expect([plan.undo, String(plan)]).toEqual([[], expect.stringContaining('kept although it declares other paths')]);
  });

  it.each<[string, Given]>([
    ['at the end', { ...given, x: {} }],
    ['at the beginning', { x: {}, ...given }],
    ['in the middle', { a: {}, x: {}, b: {}, c: {}, d: {} }],
    ['beside another one', { a: {}, x: { parallel: true }, b: {}, c: {}, d: {} }],
  ])('runs a checkpoint that was added %s, and undoes nothing, neither then nor later', (_, now) => {
    const then = known(now, 'a b c', given);
    const plan = planOf(then);
    expect([plan.undo, does(plan)]).toEqual([[], { a: 'keep', b: 'keep', c: 'keep', d: 'run', x: 'run' }]);
    expect(planOf({ ...then, completed: [...then.completed, ...known(now, 'x').completed] }).undo).toEqual([]);
  });

  it('undoes what waits for a new checkpoint if it is to start there', () => {
    expect(planOf(known({ a: {}, x: {}, b: {}, c: {} }, 'a b c', given), { from: 'x' }).undo).toEqual(['c', 'b']);
  });

  it('keeps a checkpoint whose attempts, estimate or compensation have changed', () => {
    const b = { retry: 2, retryDelay: 10, timeout: 10, estimate: 9, compensate: 'x', version: 1 };
    expect(planOf(known({ ...given, b }, 'a b c', given)).undo).toEqual([]);
  });

  it('looks at the version of a checkpoint that states one, and not at its code', () => {
    const at = (version: number) => ({ a: { version } });
    expect(planOf(known(at(1), 'a', at(1), () => printOf('other'))).undo).toEqual([]);
    expect(String(planOf(known(at(2), 'a', at(1))))).toContain('a was completed in version 1, and now has version 2');
  });

  it.each([
    [9, 10, ['a']],
    ['1.9.0', '1.10.0', ['a']],
    [1.5, 2, ['a']],
    ['2027-01-31', '2027-02-01', ['a']],
    [2, 'v1', []],
    ['1.2', '1.2.0', []],
    [undefined, '1.0.0', []],
    [10, 9, []],
    ['v1.10', 'v1.9', []],
  ])('from version %s to %s undoes %j', (then, now, undo) => {
    expect(planOf(known({ a: { version: now } }, 'a', { a: { version: then } })).undo).toEqual(undo);
  });

  it.each([
    ['2.0.0-rc.2', '2.0.0-rc.1'],
    ['2.0.0', '2.0.0-1'],
    ['9fceb02', 'e83c516'],
    [3, '2027-01-08'],
    [1.5, 1.25],
    [1.25, 1.5],
    [undefined, 2],
    [undefined, 'beta'],
  ])('refuses to guess whether version %s to %s asks for a repetition', (then, now) => {
    const facts = known({ a: { version: now } }, 'a', { a: { version: then } });
    expect(() => planOf(facts)).toThrow(new RegExp(`version ${now}.*changed: 'again'`));
    expect(planOf(facts, { changed: 'again' }).undo).toEqual(['a']);
    expect(planOf(facts, { changed: 'keep' }).undo).toEqual([]);
  });

  it.each<[string, CheckpointOptions, typeof printOf]>([
    ['job', { job: 'charge', args: 2 }, () => printOf('edited')],
    ['arguments', { args: 1 }, printOf],
    ['code', { args: 2 }, () => printOf('charge')],
  ])('does not run what has the %s of a checkpoint that is gone, even if it is to keep changes', (_, pay, codeOf) => {
    const renamed = known({ pay, ship: { args: 3 } }, 'charge', { charge: { args: 1 }, ship: { args: 3 } }, codeOf);
    for (const changed of [undefined, 'keep'] as const)
      expect(() => planOf(renamed, { changed })).toThrow(/charge is not registered.*renamed to pay.*its old name/);
    expect(() => planOf(renamed)).not.toThrow("'keep'");
    expect(planOf(renamed, { changed: 'again' }).undo).toEqual(['charge']);
  });

  it('keeps a removed checkpoint if it is told to, and none that is left to run resembles it', () => {
    const before = { a: { args: 1 }, b: { args: 1 }, c: { args: 2 } };
    const removed = known({ b: before.b, c: before.c }, 'a b', before);
    expect(does(planOf(removed, { changed: 'keep' }))).toEqual({ b: 'keep', c: 'run' });
    expect(() => planOf(removed)).toThrow(/its old name.*'keep'/);
  });

  it('keeps a removed checkpoint if it is told to, although those that came after it have its arguments', () => {
    const [ship, notify] = [{ args: 1 }, { args: 1 }];
    const removed = known({ ship, notify }, 'audit', { audit: { args: 1 }, ship, notify });
    expect(does(planOf(removed, { changed: 'keep' }))).toEqual({ ship: 'run', notify: 'run' });
  });

  it('keeps a checkpoint whose export was renamed, unless its code or arguments have changed too', () => {
    const renamed = (args: number, code: string) =>
      known({ charge: { job: 'chargeCard', args } }, 'charge', { charge: { args: 1 } }, () => printOf(code));
    expect(does(planOf(renamed(1, 'charge')))).toEqual({ charge: 'keep' });
    expect(() => planOf(renamed(2, 'charge'))).toThrow('other arguments');
    expect(() => planOf(renamed(1, 'edited'))).toThrow('now has the job chargeCard');
  });

  it('repeats a checkpoint with a raised version also if its arguments have changed', () => {
    expect(planOf(known({ a: { version: 2, args: 2 } }, 'a', { a: { version: 1 } })).undo).toEqual(['a']);
  });

  it('leaves the hashes of a kept checkpoint as they are, and learns only its first version', () => {
    const edited = (now: Given) => changesOf(known(now, 'a', given, () => printOf('edited'))).renewed;
    expect(edited(given)).toEqual([]);
    expect(edited({ a: { version: 1 } })).toMatchObject([{ fingerprint: { ...printOf('a'), version: '1' } }]);
  });

  it('keeps changed checkpoints or refuses them, as it is told', () => {
    const changed = known({ ...given, b: { args: 1 } }, 'a b c', given);
    expect(planOf(changed, { from: 'b' }).undo).toEqual(['c', 'b']);
    expect(String(planOf(changed, { changed: 'keep' }))).toMatch(/^keep {2}b .*kept although it has other arguments/m);
    expect(() => planOf(changed, { changed: 'refuse' })).toThrow('have changed: b has other arguments');
    expect(planOf(changed, { changed: 'refuse', from: 'b' }).undo).toEqual(['c', 'b']);
  });

  it('keeps what an earlier release has completed, says if that may have changed, and learns its code', () => {
    const earlier = known(given, 'a b', given, printOf, (job) => ({ code: job === 'a' ? job : 'other' }));
    expect(planOf(earlier).steps.map(({ why }) => why)).toEqual([
      'it is completed',
      expect.stringContaining('cannot tell'),
      '',
      '',
    ]);
    expect(changesOf(earlier).renewed.map(({ fingerprint }) => fingerprint.parsed)).toEqual(['a', 'b']);
  });

  it('keeps a checkpoint if the properties of its arguments only have another order', () => {
    const [before, now] = [{ a: { args: { x: 1, y: [2n] } } }, { a: { args: { y: [2n], x: 1 } } }];
    expect(planOf(known(now, 'a', before)).kept).toBe(1);
  });

  it.each([
    [{ from: 'x' }, 'There is no checkpoint "x"; there are a, b, c, d'],
    [{ from: 'd' }, 'The run cannot start at "d": c is not completed'],
    [{ pauseBefore: 'a' }, 'cannot pause before "a", which is completed'],
    [{ from: 'b', pauseBefore: 'b' }, 'cannot start at "b" and pause before it'],
    [{ backTo: 'a', from: 'b' }, 'cannot be combined'],
  ])('rejects %j', (options, message) => {
    expect(() => planOf(known(given, 'a'), options)).toThrow(message);
  });

  it('explains where a run can start, and why not elsewhere', () => {
    const changed = { ...given, b: { args: 1 } };
    expect(startingPoints(known(changed, 'a b c', given))).toEqual([
      { name: 'a', isPossible: true, why: 'it is completed; starting here undoes it' },
      { name: 'b', isPossible: true, why: 'it is completed; starting here undoes it' },
      { name: 'c', isPossible: false, why: 'b is not completed (b has other arguments than when it was completed)' },
      { name: 'd', isPossible: false, why: 'c is not completed (b has other arguments than when it was completed)' },
    ]);
  });
});
