// Computes whether a node is ready for jobs, and the reasons if it is not.

/** The phase of a node's life. */
export type Phase = 'starting' | 'serving' | 'draining';

/** The state of a node's parts. */
export interface HealthFacts {
  readonly phase: Phase;
  /** Why it cannot work. Undefined: no problem is known. */
  readonly trouble?: string | undefined;
  /** Whether there are lanes and all of them are down. */
  readonly allLanesDown?: boolean | undefined;
  /** Problems that exist although the node accepts jobs. */
  readonly warnings?: readonly string[] | undefined;
}

/** The health of a node. */
export interface Health {
  /** Whether it accepts new jobs. */
  readonly ready: boolean;
  /** Why it does not, and what else is wrong. */
  readonly why: readonly string[];
}

const phases: Readonly<Record<Phase, readonly string[]>> = {
  starting: ['The node is starting.'],
  serving: [],
  draining: ['The node is draining.'],
};

/** Computes the health of a node from the state of its parts. */
export function healthOf({ phase, trouble, allLanesDown = false, warnings = [] }: HealthFacts): Health {
  const troubles = trouble === undefined ? [] : [trouble];
  const why = [...phases[phase], ...troubles, ...(allLanesDown ? ['All lanes are down.'] : [])];
  return { ready: why.length === 0, why: [...why, ...warnings] };
}
