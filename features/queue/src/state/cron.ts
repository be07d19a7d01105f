// Computes the times of a schedule, from a cron pattern or an interval.
import { badOptions, ClusterError, shown } from '@muster/base';
import { Cron } from 'croner';
import type { ScheduleSpec } from '../protocol.ts';
import type { Schedule } from './settings.ts';

const aliases: ReadonlyMap<string, string> = new Map([
  ['@secondly', '* * * * * *'],
  ['@minutely', '* * * * *'],
  ['@weekdays', '0 0 * * 1-5'],
  ['@weekends', '0 0 * * 0,6'],
]);

/** From seconds to weekdays. `H` chooses up to `lastHashed`: every month has 28 days, and 7 is Sunday again. */
type Range = readonly [first: number, last: number, lastHashed?: number];
const ranges: readonly Range[] = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31, 28],
  [1, 12],
  [0, 7, 6],
];

/** @throws ClusterError `bad_options` */
export function scheduleOf(name: string, spec: ScheduleSpec): Schedule {
  const { cron = '', zone: timezone = 'UTC', every } = spec;
  if (every !== undefined)
    return { ...spec, form: String(every), next: (after) => (Math.floor(after / every) + 1) * every };
  try {
    const next = timesOf(standardOf(cron, name), timezone);
    if (next(0) !== undefined) return { ...spec, form: `${cron} ${timezone}`, next };
  } catch (cause) {
    const why = (cause as Error).message.replace(/^\w+: /, '').replace(/\.$/, '');
    const text = `The schedule "${name}" cannot use cron ${shown(cron)} in the zone ${shown(timezone)}: ${why}.`;
    throw new ClusterError('bad_options', text, { cause });
  }
  throw badOptions(`The schedule "${name}" would never run: no day fits cron ${shown(cron)}.`);
}

/**
 * Refuses a pattern that cannot mean what it says. A stored one is not checked, and keeps the meaning that `scheduleOf` gives it.
 * @throws ClusterError `bad_options`
 */
export function checkPattern(name: string, { cron }: ScheduleSpec): void {
  if (cron === undefined || /^\s*(@|$)|:/.test(cron)) return;
  const fields = cron.trim().split(/\s+/);
  const start = `The schedule "${name}" cannot use cron ${shown(cron)}:`;
  if (fields.length < 5) throw badOptions(`${start} it needs five fields, from the minute to the day of the week.`);
  for (const [at, [first, last]] of ranges.slice(-fields.length).entries())
    for (const [, step] of fields[at]?.matchAll(/\/(\d+)/g) ?? [])
      if (Number(step) > last - first + 1)
        throw badOptions(
          `${start} a step of ${step} does not fit between ${first} and ${last}. For such an interval, use every.`,
        );
}

/** Time zones are slow, and thousands of schedules may share a pattern. So they share its latest answers too. */
const shared: Map<string, Schedule['next']> = new Map();
const [maxShared, maxAnswers] = [5_000, 8];

function timesOf(cron: string, timezone: string): Schedule['next'] {
  const known = shared.get(`${timezone}\n${cron}`);
  if (known !== undefined) return known;
  // By default, a list of times like `0 2,14` counts as an interval, and daylight saving would skip or repeat it.
  const pattern = new Cron(cron, { timezone, fixedTimeRule: 'no-wildcard' });
  const answers: { readonly from: number; readonly at: number | undefined }[] = [];
  const next = (after: number): number | undefined => {
    const answer = answers.find(({ from, at = Infinity }) => from <= after && after < at);
    if (answer !== undefined) return answer.at;
    // oxlint-disable-next-line no-restricted-globals -- it reads no clock
    const at = pattern.nextRun(new Date(after))?.getTime();
    if (answers.push({ from: after, at }) > maxAnswers) answers.shift();
    return at;
  };
  if (shared.size >= maxShared) shared.clear();
  shared.set(`${timezone}\n${cron}`, next);
  return next;
}

/** Rewrites what croner refuses and cron-parser accepts, which BullMQ and pg-boss use. */
function standardOf(cron: string, name: string): string {
  const fields = (aliases.get(cron.trim()) ?? cron).trim().split(/\s+/);
  if (fields.length > 6 || /^(@|$)|:/.test(fields.join(' '))) return cron;
  while (fields.length < 5) fields.unshift('*');
  const standard = ranges.slice(-fields.length).map((range, at) => {
    const hash = Buffer.from(`${at}${name}`).reduce((sum, byte) => (sum * 48_271 + byte) % 2_147_483_647, 0);
    return fields[at]?.replaceAll(/[^,]+/g, (term) => termOf(term, range, hash));
  });
  return standard.join(' ');
}

function termOf(term: string, [first, last, lastHashed = last]: Range, hash: number): string {
  const [, values = term, step] = /^(.+)\/(\d+)$/.exec(term) ?? [];
  const [isHashed, from = first, to = step === undefined ? lastHashed : last, which = ''] =
    /^H(?:\((\d+)-(\d+)\))?(L|#\d)?$/.exec(values) ?? [];
  if (isHashed !== undefined) {
    const start = Number(from) + (hash % Math.min(Number(to) - Number(from) + 1, Number(step ?? Infinity)));
    return step === undefined ? `${start}${which}` : `${start}-${to}/${step}`;
  }
  if (step === undefined) return term;
  if (Number(step) > last - first + 1) return values.replace('*', String(first)).replace(/-.*/, '');
  return /^\w+$/.test(values) ? `${values}-${last}/${step}` : term;
}
