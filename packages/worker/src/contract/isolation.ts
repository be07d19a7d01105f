/** How a job shares its executor, see ARCHITECTURE.md. */
export type Isolation = 'shared' | 'exclusive' | 'inline';
