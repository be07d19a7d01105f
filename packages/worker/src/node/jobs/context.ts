import type { Clock, Constants } from '@muster/rexi';
import type { Executors } from '../../contract/executor.ts';
import type { Extension } from '../extension.ts';
import type { History } from '../history/history.ts';
import type { Lanes } from '../lanes/lanes.ts';
import type { JobMetrics } from '../metrics/job-metrics.ts';
import type { Replicas } from '../shards/replicas.ts';
import type { Backpressure } from './backpressure.ts';
import type { Exits } from './exits.ts';
import type { Job } from './job.ts';
import type { JobTable } from './job-table.ts';
import type { JobsPort } from './jobs-port.ts';
import type { NoticeSender } from './notice-sender.ts';
import type { Parents } from './parents.ts';
import type { Polling } from './polling.ts';

/** The state that all stages of a job share. No member depends on a stage; `jobs.ts` lists the stages in order. */
export interface JobsContext {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  readonly port: JobsPort;
  readonly table: JobTable;
  readonly backpressure: Backpressure;
  readonly noticeSender: NoticeSender;
  readonly exits: Exits;
  readonly parents: Parents;
  readonly slowClients: { has(job: Job): boolean };
  readonly extensions: readonly Extension[];
  readonly replicas: Replicas;
  readonly history: History;
  readonly metrics: JobMetrics;
  readonly polling: Polling | undefined;
}
