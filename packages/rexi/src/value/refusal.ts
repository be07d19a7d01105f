// Builds the `not_serializable` error for a value that cannot be sent, with the path to the offending field.

import { ClusterError } from '@muster/base';

/** The key of a Map in a path. */
export class MapKey {
  readonly text: string;
  constructor(key: unknown) {
    this.text = typeof key === 'string' ? JSON.stringify(key) : String(key);
  }
}

/** A step from a container to one of its values. */
export type Step = string | number | MapKey;

/** Why a value was rejected, and where. */
export class Refusal {
  readonly why: string;
  readonly path: string;
  constructor(why: string, path: string) {
    this.why = why;
    this.path = path;
  }
}

const identifier = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;

export function pathOf(step: Step): string {
  if (step instanceof MapKey) return `.get(${step.text})`;
  if (typeof step === 'number') return `[${step}]`;
  return identifier.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`;
}

/** Creates the user's error. `root`: the name of the whole value. */
export function explain(error: unknown, root: string): ClusterError {
  // Getters, Proxies and iterators run user code, which may throw anything.
  if (!(error instanceof Refusal)) {
    const why = error instanceof ClusterError ? error.text : 'reading it threw an error';
    return new ClusterError('not_serializable', `${root} is not serializable: ${why}`, {
      detail: root,
      cause: error,
    });
  }
  const path = root + error.path;
  return new ClusterError('not_serializable', `${path} is not serializable: ${error.why}`, { detail: path });
}
