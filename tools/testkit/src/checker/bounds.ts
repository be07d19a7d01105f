// Time margins that the simulation's invariants share.

/** Maximum time in ms for which a fault has effects after its end: leases, write deadlines, backoffs, disagreement about nodes. */
export const echo = 20_000;

/** Time in ms for the end of simulated processes, messages and timers. */
export const slack = 600;

/** Time in ms without faults before an event, if a bound only holds without faults. */
export const calmBefore = 20_000;
