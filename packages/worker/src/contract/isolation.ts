/** How a job shares its executor, see this package's README. */
export type Isolation = 'shared' | 'exclusive' | 'inline';
