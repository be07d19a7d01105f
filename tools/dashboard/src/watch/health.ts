/** Decides whether a cluster is healthy, and says why not. It is a pure function of the nodes' reports. */
import type { Level, NodeSample, Problem } from '../wire/events.ts';

/** The inputs of the health check, besides the nodes. */
export interface Signs {
  readonly nodes: readonly NodeSample[];
  /** Kinds of failures of the last minute, with their numbers, the most frequent first. */
  readonly failures: readonly {
    readonly job: string;
    readonly code: string;
    readonly text: string;
    readonly count: number;
  }[];
  /** Clean-ups of the last ten minutes that took longer than promised. */
  readonly late: readonly { readonly node: string; readonly ms: number; readonly most: number }[];
  /** Nodes that services avoid, with the number of services. */
  readonly avoided: readonly { readonly node: string; readonly services: number }[];
  /** Nodes whose objects fill most of their budget, with the fraction in use. */
  readonly full: readonly { readonly node: string; readonly used: number }[];
  readonly ofQueues?: readonly Problem[] | undefined;
  /** Why there is no list of nodes. Undefined: there is one. */
  readonly unlisted?: string | undefined;
}

/** Below this many failures a minute, the failure rate is not reported. */
const minFailures = 5;
/** Shares of failed jobs that are worth a warning, and an alarm. */
const [someFail, manyFail] = [0.01, 0.2];
const levels: readonly Level[] = ['good', 'note', 'warn', 'bad'];

/** The problems of a cluster, the worst first. */
export function problemsOf(signs: Signs): Problem[] {
  const checks = [unlisted, lost, troubled, queues, late, failing, reloads, mixed, waiting, avoided, full];
  const found = [...checks, draining].flatMap((check) => check(signs));
  return found.sort((a, b) => levels.indexOf(b.level) - levels.indexOf(a.level));
}

export function worst(found: readonly { readonly level: Level }[]): Level {
  return levels.findLast((one) => found.some(({ level }) => level === one)) ?? 'good';
}

function unlisted({ unlisted: why }: Signs): Problem[] {
  if (why === undefined) return [];
  return [{ level: 'bad', text: 'There is no list of nodes', hint: why, view: 'overview' }];
}

function lost({ nodes }: Signs): Problem[] {
  const gone = nodes.filter(({ state }) => state === 'lost');
  if (gone.length === 0) return [];
  const text =
    gone.length === nodes.length && gone.length > 1
      ? 'No node answers'
      : `${namesOf(gone)} ${does(gone, 'does', 'do')} not answer`;
  return [{ level: 'bad', text, hint: gone[0]?.trouble, ...aboutOf(gone) }];
}

function troubled({ nodes }: Signs): Problem[] {
  return nodes
    .filter(({ state, trouble }) => state !== 'lost' && trouble !== undefined)
    .map((node) => ({ level: 'bad', text: `${node.id}: ${node.trouble}`, view: 'node', node: node.id }));
}

const queues = ({ ofQueues = [] }: Signs): readonly Problem[] => ofQueues;

function late({ late: found }: Signs): Problem[] {
  const [slowest] = [...found].sort((a, b) => b.ms - a.ms);
  if (slowest === undefined) return [];
  const text = `Clean-up on ${slowest.node} took ${seconds(slowest.ms)}; at most ${seconds(slowest.most)} are expected`;
  return [{ level: 'warn', text, hint: 'Its jobs ran longer than they should have.', view: 'clean-up' }];
}

function failing({ nodes, failures }: Signs): Problem[] {
  const seen = nodes.filter(({ state }) => state !== 'lost');
  const sum = (of: 'done' | 'failed'): number => seen.reduce((all, node) => all + (node[of] ?? 0), 0);
  const [done, failed] = [sum('done'), sum('failed')];
  const share = failed / Math.max(1, done + failed);
  if (failed < minFailures || share < someFail) return [];
  const [max] = failures;
  const hint = max && `For example: ${max.job}, ${max.code}: ${max.text}`;
  const text = `${percent(share)} of all jobs fail: ${failed.toLocaleString('en')} in the last minute`;
  return [{ level: share < manyFail ? 'warn' : 'bad', text, hint, view: 'errors' }];
}

function reloads({ nodes }: Signs): Problem[] {
  const found = nodes.filter(({ state, reloadFailure }) => state === 'up' && reloadFailure !== undefined);
  if (found.length === 0) return [];
  const text = `The last reload of ${namesOf(found)} has failed`;
  return [{ level: 'warn', text, hint: found[0]?.reloadFailure, ...aboutOf(found) }];
}

function mixed({ nodes }: Signs): Problem[] {
  const up = nodes.filter(({ state }) => state === 'up');
  const releases = [...new Set(up.flatMap(({ release }) => release ?? []))];
  const hint = releases.map((one) => `${one} on ${namesOf(up.filter(({ release }) => release === one))}`).join('; ');
  return releases.length > 1 ? [{ level: 'warn', text: 'The nodes run mixed releases', hint, view: 'overview' }] : [];
}

function waiting({ nodes }: Signs): Problem[] {
  const crowded = nodes.filter(({ waiting: jobs, running }) => jobs > Math.max(20, 4 * running));
  if (crowded.length === 0) return [];
  const jobs = crowded.reduce((all, node) => all + node.waiting, 0);
  const text = `${jobs.toLocaleString('en')} jobs wait for ${namesOf(crowded)}`;
  const hint = 'More arrive than can run. Add nodes, or raise the concurrency of the lane.';
  return [{ level: 'warn', text, hint, ...aboutOf(crowded) }];
}

function avoided({ avoided: found }: Signs): Problem[] {
  return found.map(({ node, services }) => ({
    level: 'warn',
    text: `${services} ${services === 1 ? 'service avoids' : 'services avoid'} ${node}`,
    hint: 'It has failed repeatedly, so they prefer other nodes.',
    view: 'node',
    node,
  }));
}

function full({ full: found }: Signs): Problem[] {
  return found.map(({ node, used }) => ({
    level: 'warn',
    text: `The objects of ${node} fill ${percent(used)} of their room`,
    hint: 'Jobs cannot store more than fits. Let owners release objects, or raise the budget.',
    view: 'objects',
    node,
  }));
}

function draining({ nodes }: Signs): Problem[] {
  const found = nodes.filter(({ state }) => state === 'draining');
  if (found.length === 0) return [];
  const text = `${namesOf(found)} ${does(found, 'drains', 'drain')}`;
  return [{ level: 'note', text, hint: 'Running jobs may finish; new ones go elsewhere.', ...aboutOf(found) }];
}

/** Selects the view that a problem links to: that of the node, or the overview for several nodes. */
function aboutOf(nodes: readonly NodeSample[]): Pick<Problem, 'view' | 'node'> {
  const [first, ...more] = nodes;
  return first === undefined || more.length > 0 ? { view: 'overview' } : { view: 'node', node: first.id };
}

/** At most three names. */
function namesOf(nodes: readonly NodeSample[]): string {
  const names = nodes.map(({ id }) => id);
  if (names.length > 3) return `${names.length} nodes (${names.slice(0, 2).join(', ')}, …)`;
  const last = names.pop();
  return names.length === 0 ? String(last) : `${names.join(', ')} and ${last}`;
}

function does(nodes: readonly unknown[], one: string, several: string): string {
  return nodes.length === 1 ? one : several;
}

function percent(share: number): string {
  return `${share < 0.1 ? (100 * share).toFixed(1).replace(/\.0$/, '') : Math.round(100 * share)} %`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
