// Collects the timeline ("story") of a chaos run from its lab, for the drawings in reports.
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { now, type Child } from '../process/child.ts';
import type { Span } from '../lab/timeline.ts';
import { jobSpans } from '../lab/timeline.ts';
import type { LabEvent } from '../lab/timeline.ts';
import type { ProxyEvent } from '../proxy/proxy.ts';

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

/** The common part of all stories: the events of the lab, and the lives of its nodes. */
export function storyOfNodes(lab: ChaosLab, blow: number, to: number = now()): Story {
  return {
    parties: ['services', ...lab.nodes.keys()],
    from: Math.min(...lab.agents.map(({ begun }) => begun), to),
    to,
    blow,
    due: undefined,
    events: lab.timeline.events.toSorted((a, b) => a.at - b.at),
    spans: [],
    lives: lab.agents.map((node) => lifeOf(node.id, node, to)),
    links: [...lab.proxies].flatMap(([node, { log }]) => log.map((event) => ({ ...event, node }))),
  };
}

/** The latest part of the story of a lab with a user's service. */
export function storySince(lab: ChaosLab, from: number, blow: number): Story {
  const { events, lives, ...story } = storyOfNodes(lab, blow);
  const spans = lab.agents.flatMap((node) => jobSpans(node, new Map(), node.ending?.at ?? story.to));
  return {
    ...story,
    parties: ['service', ...lab.nodes.keys()],
    from,
    events: events.flatMap((one) =>
      one.at < from ? [] : { ...one, party: one.party.replace('coordinator', 'service') },
    ),
    spans: spans.filter(({ to }) => to >= from),
    lives: [...lab.services.map((one) => lifeOf('service', one, story.to)), ...lives],
  };
}

export function lifeOf(party: string, one: Pick<Child, 'pid' | 'begun'> & Partial<Child>, end: number): Span {
  return { party, what: `process ${one.pid}`, from: one.begun, to: one.ending?.at ?? end };
}
