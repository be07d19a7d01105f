import { option } from '@muster/base/cli';
import { duration, printable } from '@muster/base/text';
import type { FailureFacts } from '@muster/rexi';
import { command } from './command.ts';
import { looking, lookingFlags, printAnswers } from './looking.ts';
import { errorLines, errorsOf, nothing } from './views.ts';

type Failure = FailureFacts & { readonly node: string };

/** How many failures a search shows in full. */
const maxInFull = 10;

/** `muster errors`: lists the recent failed attempts of each node. */
export const errors = command({
  says: 'the last 100 failed attempts of each node, newest first',
  about: 'the last 100 failed attempts of each node, and the newest of them in full.',
  forms: { 'muster errors [options]': '' },
  flags: {
    search: option(
      'TEXT',
      `only those with this reference, trace, correlation id, id of a queued job, run or job name; up to ${maxInFull} in full`,
    ),
    ...lookingFlags,
  },
  run(args, terminal) {
    const { search } = args;
    return looking(args, 'observer', terminal, async (observer) => {
      const found = await observer.errors({ search });
      const all = errorsOf(found);
      const print = (lines: string[]): number => printAnswers(terminal, args, found, [{ errors: all }, lines]);
      if (args.json) return print([]);
      if (search !== undefined && all.length === 0)
        return print([nothing(`No recent failure fits ${JSON.stringify(search)}`, found)]);
      const inFull = all.slice(0, search === undefined ? 1 : maxInFull);
      const hint = all.length > inFull.length ? ['', 'To see another one in full, add --search REF.'] : [];
      // A search for a reference does not find the attempts before it.
      const attemptsOf = async ({ attempt }: Failure): Promise<readonly Failure[]> =>
        search === undefined || attempt === undefined
          ? all
          : errorsOf(await observer.errors({ search: attempt.series }));
      const details = await Promise.all(inFull.map(async (one) => ['', ...detailLines(one, await attemptsOf(one))]));
      return print([...errorLines(found), ...details.flat(), ...hint]);
    });
  },
});

/** Formats one failure in full. `all`: the failures among which its other attempts are searched. */
function detailLines(failure: Failure, all: readonly Failure[]): string[] {
  const { job, node, age, ref, code, message, trace, attempt, where, stack, causes = [], lines, args } = failure;
  const others = all.filter((other) => seriesOf(other) === seriesOf(failure) && other.ref !== ref);
  const more = others.length > maxInFull ? [`and ${others.length - maxInFull} more`] : [];
  const known = [failure, ...others];
  if (known.some((one) => (one.attempt?.number ?? 1) > known.length))
    more.push('The other attempts did not fail, or their nodes no longer keep them.');
  const fields: [string, string | undefined][] = [
    ['ref', ref],
    ['code', code],
    ['release', failure.release],
    ['where', where],
    [
      'attempt',
      attempt && `${attempt.number}${attempt.of === undefined ? '' : ` of ${attempt.of}`} (${attempt.series})`,
    ],
    ['also failed', [...others.slice(0, maxInFull).map(attemptLine), ...more].join('\n') || undefined],
    ['trace', trace?.traceparent?.split('-')[1]],
    ['correlation', trace?.correlationId],
    ['arguments', args],
    ['error', stack ?? message],
    ...causes.map((cause): [string, string] => ['caused by', cause]),
    [
      'log',
      lines === undefined ? 'shown, with arguments, by nodes with --show-job-data' : lines.join('\n') || undefined,
    ],
  ];
  const rows = fields.flatMap(([name, text]) =>
    (text?.split('\n') ?? []).map((line, at) => `  ${(at === 0 ? name : '').padEnd(12)} ${line}`),
  );
  return [`${job} failed on ${node}, ${duration(age)} ago`, ...rows].map(printable);
}

function seriesOf({ attempt, ref }: Failure): string {
  return attempt?.series ?? ref;
}

function attemptLine({ attempt, node, age, code, ref }: Failure): string {
  return `attempt ${attempt?.number ?? 1} on ${node}, ${duration(age)} ago: ${code} (${ref})`;
}
