// Performs the actions that operators send from the page: kill, drain, reload, log level, and commands to queues.

import { many } from '@muster/base/text';
import type { NodeFailure } from '@muster/coordinator';
import type { LogLevel } from '@muster/rexi';
import { logLevels } from '@muster/rexi';
import type { ServiceCluster } from '../service/cluster.ts';
import { actOnRun, type Workflows } from '../service/run-actions.ts';
import { actOnQueue, change, select } from '../service/queue-actions.ts';
import type { Actions } from '../source.ts';
import type { Changed, Done, Selected } from '../wire/answers.ts';
import { isOfNodes, type NodeAction, type Refusals } from '../wire/actions.ts';
import type { Visitor } from './exchange.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** `by` names the visitor, for logs. Returns a sentence about the result. */
type ActionOnNodes = (operator: Actions, fields: Fields, by: string) => Promise<string>;
type ActionInService = (cluster: ServiceCluster, fields: Fields, workflows?: Workflows) => Promise<Result>;
type Result = Done | Selected | Changed;

/** The handles through which a dashboard acts. */
export interface Handles {
  readonly operator: Actions | undefined;
  readonly cluster: ServiceCluster | undefined;
  readonly workflows?: Workflows | undefined;
}

const ofNodes: Readonly<Record<NodeAction, ActionOnNodes>> = {
  async kill(operator, { refs, why }, by) {
    const reason = [typeof why === 'string' ? why.slice(0, 500) : '', by].filter(Boolean).join(' ');
    const { killed, left, unknown, failures } = await operator.kill({ refs: texts('refs', refs), why: reason });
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
};

const ofService: Readonly<Record<string, ActionInService>> = {
  run: async (cluster, fields, workflows) => ({ text: await actOnRun(cluster, workflows, fields) }),
  queue: actOnQueue,
  'select-jobs': select,
  'change-jobs': change,
};

/** Thrown if the page sends an action with invalid fields. */
export class WrongAction extends Error {}

/** Why a visitor cannot act. The page shows that at its buttons, and the server answers with it. */
export function refusalsOf({ role }: Visitor, { operator, cluster }: Handles): Refusals {
  if (role !== 'operator') {
    const more = operator === undefined && cluster === undefined ? ' Start muster dashboard with --operator-key.' : '';
    const why = `This page is read-only for you: only an operator can do this.${more}`;
    return { nodes: why, service: why };
  }
  const noOperator = "This needs an operator's key: pass the option operator, or --operator-key to muster dashboard.";
  const noCluster =
    'Only a dashboard in a service can do this: dashboard({ cluster, may }). Or use the muster command.';
  return { nodes: operator ? undefined : noOperator, service: cluster ? undefined : noCluster };
}

/** Performs an action. Undefined: there is no such action, or no handle for it. @throws WrongAction */
export async function act(
  name: string,
  { operator, cluster, workflows }: Handles,
  body: string,
  { name: person }: Visitor,
): Promise<Result | undefined> {
  const by = person === undefined ? '' : `(${person}, in the dashboard)`;
  if (isOfNodes(name)) return operator && { text: await ofNodes[name](operator, fieldsOf(body), by) };
  const action = Object.hasOwn(ofService, name) ? ofService[name] : undefined;
  return action && cluster && action(cluster, fieldsOf(body), workflows);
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
