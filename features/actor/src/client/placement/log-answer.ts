// The types and helpers with which a coordinator asks nodes about the logs of durable actors.

import type { Roster } from '@muster/rexi';
import type { ActorName } from '@muster/coordinator';
import type { ActorHost } from './actor-place.ts';

/** A node's answer about a log. The other fields depend on the command: see PROTOCOL.md, "Messages to actors". */
export interface LogAnswer {
  /** `here`, `given`, `none`; `unknown`: the node did not answer, or cannot use its store. */
  readonly reason: string;
  /** Why it is unknown, if the node said so. */
  readonly cause?: string;
  /** The identity of the node's own store. Empty: it has none. Absent: the node did not say. */
  readonly store?: string;
  /** Its logs are in a store that other nodes use too. */
  readonly isShared?: boolean;
  /** Its store is an older copy of itself, whose logs do not count. */
  readonly isRestored?: boolean;
  /** The log comes from a backup, and has not been used since. */
  readonly isImported?: boolean;
  /** The answers for the logs of a batch, in their order. */
  readonly answers?: readonly LogAnswer[];
  readonly roster?: Roster;
  /** Messages to durable actors wait until the node has got the roster of other nodes. */
  readonly waits?: boolean;
  readonly ticket?: number;
  /** The id of the transfer in which the log has begun to leave this node. */
  readonly journey?: string;
  /** The id of its first transfer, which identifies this copy. Empty: that transfer had no id. */
  readonly departure?: string;
  /** The `departure` ids of outdated copies that may still exist. */
  readonly replaces?: readonly string[];
  /** The log has left this node a moment ago. */
  readonly hasLeft?: boolean;
  readonly keys?: readonly string[];
  readonly values?: readonly Uint8Array[];
  readonly last?: number;
  readonly isLast?: boolean;
}

/** Asks a node about the log of an actor. */
export type AskAboutLog = (
  order: 'where' | 'begin' | 'keys' | 'give' | 'take' | 'gone' | 'roster' | 'held' | 'batch',
  name: ActorName,
  node: string,
  args?: unknown,
) => Promise<LogAnswer>;

/** An answer, with the node that gave it. */
export interface Heard extends LogAnswer {
  readonly node: ActorHost;
}

/** The address of commands that concern no single actor. */
export const noActor: ActorName = { kind: '$', key: '-' };

/** Whether a request would reach the node without a new connection. */
export function isConnected({ session }: ActorHost): boolean {
  return session?.channel !== undefined;
}

/** Parses a name of the form `kind/key`. */
export function nameOf(actor: string): ActorName {
  return { kind: actor.slice(0, actor.indexOf('/')), key: actor.slice(actor.indexOf('/') + 1) };
}
