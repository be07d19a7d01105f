// Builds the lanes of a simulated node.
import type { Clock, Entropy } from '@muster/rexi';
import type { Agent } from 'muster/internal';
import type { Lanes } from '@muster/worker';
import type { Script } from '../scripted/script.ts';
import { LaneWatch } from '@muster/worker/testing';
import { RecordingLanes } from './recording-lanes.ts';

const lanes = { default: { concurrency: 6 }, narrow: { concurrency: 1 }, wide: { concurrency: 32 } };

export interface SimLanesOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly scripts: Readonly<Record<string, Script>>;
  /** The agent of the jobs. Undefined until it exists. */
  readonly agent: () => Agent;
  readonly note: (event: string, facts: Record<string, unknown>) => void;
}

/** The lanes of a node. As in a real one, each is watched for crash loops. */
export function simLanes({ clock, entropy, scripts, agent, note }: SimLanesOptions): Lanes {
  const all = new RecordingLanes(lanes, note);
  const watch = new LaneWatch({
    clock,
    entropy,
    tookDown: (lane, why) => {
      note('lane-down', { lane });
      agent().jobs.termination.endLane(lane, why);
    },
    cameUp: (lane) => note('lane-up', { lane }),
  });
  all.watch = watch;
  void watch.start().then(() => watch.add(Object.values(scripts).map(laneOf)));
  return all;
}

/** The lane of a scripted job. */
export function laneOf(script: Script | undefined): string {
  return script?.lane ?? 'default';
}
