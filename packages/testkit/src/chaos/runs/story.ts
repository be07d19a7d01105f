import type { ChaosLab } from '../lab/chaos-lab.ts';
import { now, type Child } from '../process/child.ts';
import type { Span } from '../lab/timeline.ts';
import { jobSpans } from '../lab/timeline.ts';
import type { LabEvent } from '../lab/timeline.ts';
import type { ProxyEvent } from '../proxy/proxy.ts';
import type { ChaosRun } from './run-state.ts';
import type { Watch } from './watch.ts';

/** The events of a run for a visualisation. Times are in ms since the epoch. */
export interface Story {
  readonly parties: readonly string[];
  readonly from: number;
  readonly to: number;
  /** When the fault came, and when jobs had to be dead, if any. */
  readonly blow: number;
  readonly due: number | undefined;
  readonly events: readonly LabEvent[];
  /** Jobs. */
  readonly spans: readonly Span[];
  /** Processes of coordinators, guardians and agents. */
  readonly lives: readonly Span[];
  /** The log of the proxy in front of each node. */
  readonly links: readonly (ProxyEvent & { readonly node: string })[];
}

export function storyOf({ lab, scenario }: ChaosRun, { deaths, guardians }: Watch, blow: number, to: number): Story {
  const { dead, within } = scenario.expect;
  const events = [...lab.timeline.events].sort((a, b) => a.at - b.at);
  return {
    parties: ['coordinator', 'guardian', ...lab.nodes.keys()],
    from: Math.min(...lab.agents.map(({ begun }) => begun), events[0]?.at ?? to),
    to,
    blow,
    due: dead === 'all' || dead === 'node' ? blow + within : undefined,
    events,
    spans: lab.agents.flatMap((node) => jobSpans(node, deaths, to)),
    lives: [
      ...lab.coordinators.map(({ pid, begun, ending }) => lifeOf('coordinator', pid, begun, ending?.at ?? to)),
      ...Array.from(guardians.values(), ({ pid, up, gone }) => lifeOf('guardian', pid, up, gone ?? to)),
      ...lab.agents.map(({ id, pid, begun, ending }) => lifeOf(id, pid, begun, ending?.at ?? to)),
    ],
    links: [...lab.proxies].flatMap(([node, { log }]) => log.map((event) => ({ ...event, node }))),
  };
}

/** The latest part of the story of a lab with a user's service. */
export function storySince(lab: ChaosLab, service: Child, from: number, blow: number): Story {
  const to = now();
  return {
    parties: ['coordinator', ...lab.nodes.keys()],
    from,
    to,
    blow,
    due: undefined,
    events: lab.timeline.events.filter(({ at }) => at >= from),
    spans: lab.agents.flatMap((node) => jobSpans(node, new Map(), node.ending?.at ?? to)),
    lives: [
      lifeOf('coordinator', service.pid, service.begun, service.ending?.at ?? to),
      ...lab.agents.map(({ id, pid, begun, ending }) => lifeOf(id, pid, begun, ending?.at ?? to)),
    ],
    links: [...lab.proxies].flatMap(([node, { log }]) => log.map((event) => ({ ...event, node }))),
  };
}

function lifeOf(party: string, pid: number, from: number, to: number): Span {
  return { party, what: `process ${pid}`, from, to };
}
