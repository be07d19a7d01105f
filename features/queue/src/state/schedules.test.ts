import { describe, expect, it } from 'vitest';
import { settingsOf } from '../actor/declaration.ts';
import { specOf, type ScheduleOptions } from '../schedule-options.ts';
import { Bench, sources } from '../../test/bench.ts';

const hour = 3_600_000;
const declared = (schedule: Omit<ScheduleOptions, 'job'>) => ({ schedules: { nightly: { job: 'a', ...schedule } } });
const timesOf = ({ table }: Bench): string[] => [...table.open.values()].map(({ addedAt }) => shown(addedAt));
const shown = (at: number): string => new Date(at).toISOString().slice(5, 16);

function occurrences(schedule: Omit<ScheduleOptions, 'job'>, from: string, count: number): string[] {
  const { next } = settingsOf(declared(schedule)).schedules.get('nightly')!;
  let at = Date.parse(from);
  return Array.from({ length: count }, () => shown((at = next(at)!)));
}

/** Lets time pass while the queue is away. */
function away(bench: Bench, ms: number, options?: Parameters<Bench['restart']>[0]): void {
  bench.stop();
  bench.clock.advance(ms);
  bench.restart(options);
  bench.clock.advance(1_000);
}

describe('Around a change of daylight saving', () => {
  const berlin = { cron: '30 2 * * *', zone: 'Europe/Berlin' };

  it('a time that is skipped runs after the gap', () => {
    const [before, gap, after] = occurrences(berlin, '2027-03-27T00:00Z', 3);
    expect([before, gap?.slice(0, 8), after]).toEqual(['03-27T01:30', '03-28T01', '03-29T00:30']);
  });

  it('a time that comes twice runs once', () => {
    expect(occurrences(berlin, '2027-10-30T00:00Z', 3)).toEqual(['10-30T00:30', '10-31T00:30', '11-01T01:30']);
  });

  it.each([
    ['0 2,14 * * *', 'Europe/Berlin', '2027-10-30T23:00Z', ['10-31T00:00', '10-31T13:00', '11-01T01:00']],
    ['0,30 2 * * *', 'Europe/Berlin', '2027-10-30T23:00Z', ['10-31T00:00', '10-31T00:30', '11-01T01:00']],
    ['0,30 2 * * *', 'Europe/Berlin', '2027-10-31T01:10Z', ['11-01T01:00', '11-01T01:30']],
    ['0 1,13 * * *', 'America/New_York', '2027-11-07T04:00Z', ['11-07T05:00', '11-07T18:00']],
    ['30 2,14 * * *', 'Europe/Berlin', '2027-03-27T23:00Z', ['03-28T01:00', '03-28T12:30', '03-29T00:30']],
    ['0,30 2,3 * * *', 'Europe/Berlin', '2027-03-27T23:00Z', ['03-28T01:00', '03-28T01:30', '03-29T00:00']],
    ['15 2,14 * * *', 'Australia/Lord_Howe', '2027-10-02T12:00Z', ['10-02T15:30', '10-03T03:15']],
  ])('each of several times a day runs once: %s in %s from %s', (cron, zone, from, times) => {
    expect(occurrences({ cron, zone }, from, times.length)).toEqual(times);
  });

  it('intervals continue', () => {
    const times = ['10-31T00:00', '10-31T00:30', '10-31T01:00', '10-31T01:30', '10-31T02:00'];
    expect(occurrences({ every: hour / 2 }, '2027-10-30T23:45Z', 5)).toEqual(times);
    expect(occurrences({ ...berlin, cron: '*/30 * * * *' }, '2027-10-30T23:45Z', 5)).toEqual(times);
  });
});

describe('A schedule', () => {
  it.each(sources)(
    'adds one job for each time, named after it, however often the queue restarts (%s)',
    async (source) => {
      // A job that is kept would hide a second one with its id.
      const keep = { completed: { count: 0 } };
      const bench = new Bench({ ...declared({ cron: '* * * * *' }), keep }, '2027-01-01T00:00:30Z');
      const [runner, added] = [bench.runner(), [] as string[]];
      for (let i = 0; i < 15; i += 1) {
        if (source === 'snapshot') bench.snapshot();
        away(bench, 9_500);
        added.push(...bench.table.open.keys());
        await runner.workOff();
      }
      expect(added).toEqual([1, 2, 3].map((n) => `nightly@${Date.UTC(2027, 0, 1, 0, n)}`));
    },
  );

  it.each([
    [{ missed: 'skip' }, []],
    [{}, ['01-01T03:00']],
    [{ missed: 'all' }, ['01-01T03:00', '01-02T03:00', '01-03T03:00']],
    [{ missed: 'all', window: 48 * hour }, ['01-02T03:00', '01-03T03:00']],
  ] as const)('with %j makes up for three missed nights by %j', (missed, times) => {
    const bench = new Bench(declared({ cron: '0 3 * * *', ...missed }));
    away(bench, 60 * hour);
    expect(timesOf(bench)).toEqual(times);
    away(bench, 15 * hour - 1_000);
    expect(timesOf(bench)).toEqual([...times, '01-04T03:00']);
  });

  it.each([3, 1_200])('makes up for %i hours in the order of the times, together with other schedules', (hours) => {
    const common = { job: 'a', missed: 'all', window: 2_000 * hour } as const;
    const bench = new Bench({
      schedules: { often: { ...common, every: hour / 2 }, hourly: { ...common, every: hour } },
    });
    away(bench, hours * hour);
    const times = timesOf(bench);
    expect(times).toHaveLength(3 * hours);
    expect(times).toEqual(times.toSorted());
  });

  it('stops when the code no longer has it, and owes nothing for the past when its times change', async () => {
    const bench = new Bench(declared({ cron: '0 20 * * *' }));
    away(bench, 12 * hour, declared({ cron: '0 3 * * *' }));
    expect((await bench.queue.stats()).schedules).toEqual([
      { name: 'nightly', job: 'a', nextAt: Date.UTC(2027, 0, 2, 3) },
    ]);
    away(bench, 48 * hour, {});
    expect(timesOf(bench)).toEqual([]);
  });

  it.each([
    ['add', 3],
    ['skip', 1],
  ] as const)('with whilePaused: %s has %i jobs an hour after a pause of two', async (whilePaused, count) => {
    const bench = new Bench(declared({ every: hour, missed: 'all', whilePaused }));
    await bench.queue.pause();
    away(bench, 2.5 * hour);
    await bench.queue.resume();
    away(bench, hour);
    expect(timesOf(bench)).toHaveLength(count);
  });

  it.each([
    ['5/20 * * * *', /^01T00:05 01T00:25$/],
    ['0 5/15 * * * *', /^01T00:05 01T00:20$/],
    ['0 0 * * mon/2', /^03T00:00 04T00:00$/],
    ['0 0 ? * H(1-1)#2', /^11T00:00 08T00:00$/],
    ['@weekends', /^02T00:00 03T00:00$/],
    ['H H(2-4) * * THU', /^07(T0[2-4]:..) 14\1$/],
    ['H/30 5 * * *', /^01T05:[0-2](.) 01T05:[3-5]\1$/],
  ])('takes the pattern %s of cron-parser', (cron, times) => {
    const { next } = settingsOf(declared({ cron })).schedules.get('nightly')!;
    const first = next(Date.UTC(2027, 0, 1))!;
    expect([first, next(first)!].map((at) => new Date(at).toISOString().slice(8, 16)).join(' ')).toMatch(times);
  });

  it.each(['log', 'snapshot'] as const)(
    'that a client has set lasts until a client removes it (%s)',
    async (source) => {
      const bench = new Bench();
      for (const args of ['old', 'new']) await bench.queue.schedule('ada', { job: 'a', args, cron: '0 * * * *' });
      bench.restartFrom(source);
      away(bench, 1.5 * hour);
      await bench.queue.unschedule('ada');
      away(bench, hour);
      expect(await bench.runner().workOff()).toEqual(['new']);
      expect((await bench.queue.stats()).schedules).toEqual([]);
    },
  );

  it('of a client is refused with a wrong job or pattern, or a name that the module declares', async () => {
    const { queue } = new Bench(declared({ every: hour }));
    await expect(queue.schedule('x', { job: 'c', every: hour })).rejects.toMatchObject({ code: 'unknown_job' });
    await expect(queue.schedule('x', { job: 'a', cron: 'often' })).rejects.toThrow(/cannot use cron "often"/);
    await expect(queue.unschedule('nightly')).rejects.toThrow(/change it there/);
    expect((await queue.stats()).schedules).toHaveLength(1);
  });

  it('of a renamed queue does not replace one that was set under the new name', async () => {
    const { queue, owner } = new Bench();
    await queue.schedule('ada', { job: 'b', every: hour });
    for (const name of ['ada', 'bob'])
      owner.ask({ op: 'schedule', name, spec: specOf(name, { job: 'a', every: hour }), unlessSet: true });
    expect(owner.stats().schedules).toMatchObject([{ job: 'b' }, { job: 'a' }]);
  });

  it('takes a single date whose time follows a space', async () => {
    const { queue } = new Bench();
    await queue.schedule('once', { job: 'a', cron: '2027-02-01 10:00:00' });
    expect((await queue.stats()).schedules).toMatchObject([{ nextAt: Date.parse('2027-02-01T10:00Z') }]);
  });

  it('stays due while the queue is full', async () => {
    const bench = new Bench({ ...declared({ every: hour }), maxJobs: 1 });
    await bench.add('b', 'in the way');
    away(bench, 1.5 * hour);
    const runner = bench.runner('n1', ['b']);
    expect(await runner.workOff()).toEqual(['in the way']);
    bench.clock.advance(1_000);
    expect(timesOf(bench)).toEqual(['01-01T01:00']);
  });

  it.each([
    [{ cron: '0 3 * *' }, /needs five fields/],
    [{ cron: '*/90 * * * *' }, /a step of 90 does not fit/],
    [{ cron: '0 25 * * *' }, /cannot use cron "0 25 \* \* \*"/],
    [{ cron: '0 3 * * *', zone: 'Europe/Berlim' }, /in the zone "Europe\/Berlim"/],
    [{ cron: '0 3 30 2 *' }, /would never run/],
    [{ every: 1_000, zone: 'UTC' }, /either cron/],
    [{}, /either cron/],
  ])('with %j is refused when the module loads', (schedule, message) => {
    expect(() => settingsOf(declared(schedule))).toThrow(message);
  });
});
