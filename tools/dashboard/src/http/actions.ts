// Performs the actions that operators send from the page: kill, drain, reload, log level, and commands to queues.

import { many } from '@muster/base/text';
import type { NodeFailure } from '@muster/coordinator';
import { queuesAt } from '@muster/queue/client';
import type { LogLevel } from '@muster/rexi';
import { logLevels } from '@muster/rexi';
import type { ServiceCluster } from '../service/cluster.ts';
import type { Actions } from '../source.ts';
import type { Done } from '../wire/answers.ts';
import type { Visitor } from './exchange.ts';

type Fields = Readonly<Record<string, unknown>>;
type Action = (operator: Actions, fields: Fields, by: string, cluster?: ServiceCluster) => Promise<string>;

/** The actions of an operator in the page. Each returns a sentence about its result. */
const actions: Readonly<Record<string, Action>> = {
  async kill(operator, { refs, coordinator, why }, by) {
    const reason = [typeof why === 'string' ? why.slice(0, 500) : '', by].filter(Boolean).join(' ');
    const which = typeof coordinator === 'string' ? { coordinator } : { refs: texts('refs', refs) };
    const { killed, left, unknown, failures } = await operator.kill({ ...which, why: reason });
    const rest = [
      left.length > 0 && `${jobs(left.length)} still end`,
      unknown.length > 0 && `${jobs(unknown.length)} had ended before`,
    ];
    return sentence([`${jobs(killed)} killed`, ...rest], failures);
  },
  async drain(operator, { nodes }) {
    const { answers, failures } = await operator.drain({ only: texts('nodes', nodes) });
    const waits = answers.reduce((sum, { value }) => sum + value.jobs, 0);
    return sentence([`${many(answers.length, 'node')} drain`, `${jobs(waits)} may finish`], failures);
  },
  async reload(operator, { nodes }) {
    const { answers, failures } = await operator.reload({ only: texts('nodes', nodes) });
    return sentence([`${many(answers.length, 'node')} use the jobs module as it is now`], failures);
  },
  async 'log-level'(operator, { nodes, level }) {
    if (!logLevels.includes(level as LogLevel)) throw new WrongAction(`level must be ${logLevels.join(', ')}.`);
    const { answers, failures } = await operator.logLevel(level as LogLevel, { only: texts('nodes', nodes) });
    return sentence([`${many(answers.length, 'node')} log from ${String(level)}`], failures);
  },
  async queue(_, { queue: name, op, id }, __, cluster) {
    if (typeof name !== 'string' || cluster === undefined || !queuesAt(cluster.nodes()).includes(name))
      throw new WrongAction(
        `queue must be the name of a queue that this service reaches; got ${JSON.stringify(name)}.`,
      );
    const queue = cluster.queue(name, { timeout: 10_000 });
    if (op === 'pause') return queue.pause().then(() => `No job of ${name} starts until you resume it.`);
    if (op === 'resume') return queue.resume().then(() => `Jobs of ${name} start again.`);
    if (op === 'retry-all') return `${jobs(await queue.retryAll())} retried.`;
    if (op === 'run-now' && typeof id === 'string')
      return (await queue.runNow(id)) ? 'The job is due now.' : 'The job is no longer delayed.';
    if (op !== 'retry' || typeof id !== 'string')
      throw new WrongAction('op must be pause, resume, retry-all, or retry or run-now with an id.');
    return (await queue.retry(id)) ? '1 job retried.' : 'The job was retried or removed before.';
  },
};

/** Thrown if the page sends an action with invalid fields. */
export class WrongAction extends Error {}

/** Performs an action. Undefined: there is no such action. @throws WrongAction */
export function act(
  name: string,
  operator: Actions,
  body: string,
  { name: person }: Visitor,
  cluster: ServiceCluster | undefined,
): Promise<Done> | undefined {
  const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
  if (action === undefined) return undefined;
  const by = person === undefined ? '' : `(${person}, in the dashboard)`;
  return action(operator, fieldsOf(body), by, cluster).then((text) => ({ text }));
}

function fieldsOf(body: string): Fields {
  try {
    const value: unknown = JSON.parse(body);
    if (typeof value === 'object' && value !== null) return value as Fields;
  } catch {
    // It is no JSON.
  }
  const advice = body === '' ? ' If your server has read the body, pass it on as `request.body`.' : '';
  throw new WrongAction(`An action takes a JSON object.${advice}`);
}

function texts(name: string, value: unknown): readonly string[] {
  const isList = Array.isArray(value) && value.length > 0 && value.length <= 4_096;
  if (isList && value.every((one) => typeof one === 'string')) return value;
  throw new WrongAction(`${name} must be a list of 1 to 4096 strings.`);
}

function jobs(count: number): string {
  return many(count, 'job');
}

function sentence(parts: readonly (string | false)[], failures: readonly NodeFailure[]): string {
  const problems = failures.map(({ node, address, error }) => ` ${node ?? address}: ${error.text}`);
  return `${parts.filter(Boolean).join('; ')}.${problems.join('')}`;
}
