import type { RequestState } from '../coordinator/messages.ts';
import type { StartedRequest, ChaosLab } from '../lab/chaos-lab.ts';
import type { ForeignLoad } from '../process/foreign-load.ts';
import type { Random } from '../../simulation/random.ts';
import type { Beating } from './heartbeat.ts';
import type { Scenario } from './scenario.ts';

/** The state that the steps, observers and checks of one chaos run share. */
export interface ChaosRun {
  readonly lab: ChaosLab;
  readonly scenario: Scenario;
  readonly random: Random;
  /** The node that is affected by faults. */
  readonly victim: string;
  /** The arguments of all jobs. */
  readonly args: Beating;
  /** The key of the actor on the affected node, if there is one. */
  resident?: string;
  /** Counts processes of other programs on this machine. */
  readonly foreignLoad: ForeignLoad;
  readonly requests: Map<string, StartedRequest>;
  /** The last known state of each request, and its start time. */
  readonly states: Map<string, { readonly at: number; readonly state: RequestState }>;
  /** The coordinator's incarnations before the first fault. */
  readonly incarnations: Set<string>;
}
