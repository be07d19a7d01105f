// What server and page both know about actions.

import type { JobState } from '@muster/queue';
import type { JobChange } from '@muster/queue/client';

const ofNodes = ['kill', 'drain', 'reload', 'log-level'] as const;

/** These need an operator of the nodes. All other actions need the cluster of a service. */
export type NodeAction = (typeof ofNodes)[number];

export function isOfNodes(action: string): action is NodeAction {
  return (ofNodes as readonly string[]).includes(action);
}

/** Why a visitor cannot take the actions of each kind. Undefined: they can. */
export interface Refusals {
  readonly nodes?: string | undefined;
  readonly service?: string | undefined;
}

/** The states in which a queued job allows each change. */
export const changeableIn: Readonly<Record<JobChange, readonly JobState[]>> = {
  retry: ['failed', 'cancelled'],
  'run-now': ['delayed'],
  cancel: ['waiting', 'delayed', 'running'],
  remove: ['waiting', 'delayed', 'completed', 'failed', 'cancelled'],
};

export const jobStates: readonly JobState[] = ['waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'];

/** The most jobs in one request for a change, so that it fits the body limits of frameworks. */
export const maxChangedJobs = 100;
