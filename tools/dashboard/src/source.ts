import type { Operator } from '@muster/coordinator';

/** The interface through which the dashboard queries nodes. An `Operator` implements it, and so do simulated nodes. */
export type Source = Pick<
  Operator,
  | 'addresses'
  | 'nodes'
  | 'events'
  | 'jobs'
  | 'sessions'
  | 'executors'
  | 'failures'
  | 'errors'
  | 'actors'
  | 'objects'
  | 'tree'
  | 'config'
>;

/** The operations that authorised users can run on nodes. */
export type Actions = Pick<Operator, 'kill' | 'drain' | 'reload' | 'logLevel'>;
