// Records the faults and other events of a chaos lab, and computes when its jobs ran, for reports.
import { now } from '../process/child.ts';
import type { Line, NodeProcess } from './node-process.ts';

/** An action on a lab, or an observation. */
export interface LabEvent {
  /** ms since the epoch. */
  readonly at: number;
  /** The affected party: `coordinator`, `guardian`, a node, or `lab`. */
  readonly party: string;
  readonly kind: 'start' | 'kill' | 'stop' | 'fault' | 'heal' | 'end' | 'note';
  readonly what: string;
}

/** A period. */
export interface Span {
  readonly party: string;
  readonly what: string;
  readonly from: number;
  readonly to: number;
}

/** The events of a lab, in order of time. */
export class Timeline {
  readonly events: LabEvent[] = [];
  /** The time of the latest action that ends jobs or links. */
  lastBlow: number = now();

  note(party: string, kind: LabEvent['kind'], what: string, at: number = now()): number {
    this.events.push({ at, party, kind, what });
    if (kind === 'kill' || kind === 'stop' || kind === 'fault') this.lastBlow = at;
    return at;
  }
}

/** When each job of a node ran, as reported by the node. A job without an end ran until its process died, or until `end`. */
export function jobSpans(node: NodeProcess, deaths: ReadonlyMap<number, number>, end: number): Span[] {
  const gone = new Map(node.lines('gone').map((line) => [line['ref'], line.at]));
  return node.lines('start').map((line: Line) => {
    const pid = Number(line['pid']);
    const to = Math.min(gone.get(line['ref']) ?? Infinity, deaths.get(pid) ?? Infinity, end);
    return {
      party: node.id,
      what: `${String(line['job'])} (process ${pid})`,
      from: line.at,
      to: Math.max(to, line.at),
    };
  });
}
