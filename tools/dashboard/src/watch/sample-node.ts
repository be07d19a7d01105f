import type { NodeFacts } from '@muster/rexi';
import type { Level, NodeSample, NodeState } from '../wire/events.ts';
import type { NodeWatch } from './node-watch.ts';

/** Summarises the state of a node for the page's cluster map. */
export function sampleNode(node: NodeWatch, now: number): NodeSample {
  const { facts, silence, address } = node;
  const state = stateOf(node);
  const trouble = silence === undefined ? facts?.troubles?.[0] : silenceOf(silence, now);
  const lostAt = silence && Math.round(silence.since);
  const base = { address, id: node.name, state, trouble, lostAt, level: levelOf(state, trouble) };
  if (facts === undefined) return { ...base, labels: {}, running: 0, waiting: 0, sessions: 0, uptime: 0 };
  const { labels, executors, sessions, version, release, reloadFailure, uptime, ended } = facts;
  return {
    ...base,
    labels,
    ...loadOf(facts),
    busy: executors?.busy,
    most: executors?.most,
    ...(ended && lastMinuteOf(node)),
    memory: node.memory,
    cpu: node.cpu === undefined ? undefined : Math.round(100 * node.cpu) / 100,
    sessions,
    version,
    release,
    reloadFailure,
    uptime,
  };
}

/** A node's own counts reach back before the page was opened. Those of the watch cover its restarts, and nodes of 0.6. */
function lastMinuteOf({ facts, done, failed }: NodeWatch): Pick<NodeSample, 'done' | 'failed'> {
  const own = facts?.lastMinute;
  return { done: Math.max(done.count, own?.done ?? 0), failed: Math.max(failed.count, own?.failed ?? 0) };
}

function stateOf({ facts, silence }: NodeWatch): NodeState {
  if (silence !== undefined) return 'lost';
  if (facts === undefined) return 'asked';
  return facts.draining ? 'draining' : 'up';
}

function levelOf(state: NodeState, trouble: string | undefined): Level {
  if (state === 'lost' || trouble !== undefined) return 'bad';
  return state === 'draining' ? 'note' : 'good';
}

function silenceOf({ text, since }: NonNullable<NodeWatch['silence']>, now: number): string {
  const seconds = Math.round((now - since) / 1_000);
  return seconds < 2 ? text : `${text} For ${seconds} s.`;
}

/** Jobs that wait for a slot, and all others. */
function loadOf({ jobs, lanes }: NodeFacts): Pick<NodeSample, 'running' | 'waiting'> {
  const waiting = Object.values(lanes).reduce((sum, lane) => sum + lane.waiting, 0);
  return { running: Math.max(0, jobs - waiting), waiting };
}
