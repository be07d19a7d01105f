// Works out the steps of a workflow from its owner's overview and the errors in its log. Pure.
import type { Overview, RunLine } from '@muster/workflow';
import type { RunDetails, RunError, StepInfo } from '../wire/runs.ts';

type Format = (message: string) => string;

const maxCharacters = 4_000;
const underWay: ReadonlySet<string> = new Set(['running', 'committing', 'stopping']);

/**
 * The owner has a report of each step only in memory, and that may lag. So the record of completed steps comes first,
 * and after a restart the log tells the rest.
 */
export function stepsOf(
  overview: Overview,
  log: readonly RunLine[],
  { format, showJobData }: { readonly format: Format; readonly showJobData: boolean },
): Pick<RunDetails, 'steps' | 'error'> {
  const { status, isHeld, view, completed } = overview;
  // Only the engine's own lines have advice. A step may log errors, and still succeed.
  const failures = log.filter(({ todo, isDryRun }) => todo !== undefined && isDryRun !== true);
  const lastFailures = new Map(failures.map((line) => [line.checkpoint, line]));
  const reports = new Map(view?.steps.map((step) => [step.name, step]));
  const done = new Set(completed.map(({ name }) => name));
  const planned = view === undefined ? (overview.steps ?? [...done, ...lastFailures.keys()]) : [...reports.keys()];

  const stepOf = (name: string): StepInfo => {
    const report = reports.get(name);
    if (done.has(name)) return { name, state: 'done', percent: 100, node: report?.node, attempt: report?.attempt };
    const failure = lastFailures.get(name);
    const error = failure && errorOf(failure, format);
    if (report === undefined) {
      const state = failure !== undefined && status === 'failed' ? 'failed' : 'not completed';
      return { name, state, percent: 0, node: failure?.node, attempt: failure?.attempt, error };
    }
    const { percent, node, attempt, text } = report;
    const state = !isHeld && underWay.has(report.state) ? 'interrupted' : report.state;
    return { name, state, percent, node, attempt, text: showJobData ? text && format(text) : undefined, error };
  };

  const steps = [...new Set([...planned, ...done])].filter((name) => name !== '').map(stepOf);
  const last = status === 'failed' ? failures.at(-1) : undefined;
  const isShown = steps.some(({ name, error }) => name === last?.checkpoint && error !== undefined);
  return { steps, error: last === undefined || isShown ? undefined : errorOf(last, format) };
}

function errorOf({ message, time, todo = '', fields }: RunLine, format: Format): RunError {
  const shown = (text: string): string => {
    const whole = format(text);
    return whole.length > maxCharacters ? `${whole.slice(0, maxCharacters)} …` : whole;
  };
  const stack = fields?.['stack'];
  return {
    message: shown(message),
    time,
    todo: shown(todo),
    stack: typeof stack === 'string' ? shown(stack) : undefined,
  };
}
