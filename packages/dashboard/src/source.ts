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

/** What the dashboard does to nodes for people who may. */
export type Actions = Pick<Operator, 'kill' | 'drain' | 'reload' | 'logLevel'>;
