// The rules for job names: the suffix that asks for rows, Muster's internal names, and the names that jobs cannot have.

/*
 * A function that returns the rows of a generator, as decorators do, looks like any other function. Its node offers it
 * under two names: its own, for one value, and one with this suffix, for rows. The caller chooses.
 */
const mark = '[]';

/** The `code` of the error that ends a call whose job gives rows. */
export const valueExpected = 'ERR_MUSTER_ROWS';

/** The stream of what an actor publishes. Users' handlers cannot have this name. */
export const subscribeHandler = '$subscribe';

/** The name that asks for the rows of a job that may return either rows or one value. */
export function rowsName(job: string): string {
  return job + mark;
}

/** A job's name for display, without the suffix for rows. */
export function shownName(name: string): string {
  return name.endsWith(mark) ? name.slice(0, -mark.length) : name;
}

/** Whether it is an internal name: of a command to an actor, or of a request about a checkpoint. */
export function isOwnName(name: string): boolean {
  return name.includes('.$') || shownName(name).endsWith('?');
}

/** The job names for display, without the variants for rows and the subscription handlers. */
export function shownJobs(names: Iterable<string>): string[] {
  return [...names].filter((name) => !name.endsWith(mark) && !name.endsWith(`.${subscribeHandler}`));
}

/** Properties that `await`, JSON, printing and test runners look up on any value, and call if they exist. */
const reservedNames = ['then', 'toJSON', 'inspect', 'asymmetricMatch', '$$typeof'] as const;

/** A name that the language or its tools look up on any value. */
export type ReservedName = (typeof reservedNames)[number] | keyof typeof Object.prototype;

/**
 * Whether jobs cannot have this name. Callers see jobs as properties of one object, so looking up such a name would run
 * the job. Nodes reject it when they load their jobs, and coordinators do not offer it.
 */
export function isReservedName(name: string): boolean {
  return reservedNames.some((asked) => asked === name) || name in Object.prototype;
}
