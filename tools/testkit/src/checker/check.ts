// The checker of the simulation: collects all invariants, and applies them to the history of a run.
import type { Constants } from '@muster/rexi';
import type { HistoryEvent } from '../history/history.ts';
import * as actors from './actors.ts';
import * as bank from './bank.ts';
import * as blame from './blame.ts';
import * as causes from './causes.ts';
import { HistoryIndex } from './history-index.ts';
import * as cleanup from './cleanup.ts';
import * as durable from './durable.ts';
import * as isolation from './isolation.ts';
import * as lanes from './lanes.ts';
import * as credit from './credit.ts';
import * as leases from './leases.ts';
import * as links from './links.ts';
import * as members from './members.ts';
import * as nested from './nested.ts';
import * as objects from './objects.ts';
import * as operators from './operators.ts';
import * as reloads from './reloads.ts';
import * as rows from './rows.ts';
import * as shards from './shards.ts';
import * as starts from './starts.ts';
import * as stored from './stored.ts';
import * as supervision from './supervision.ts';
import type { Invariant, Violation } from './violation.ts';

/** All invariants by name. They are checked after each run. */
export const invariants: Readonly<Record<string, Invariant>> = {
  ...cleanup,
  ...starts,
  ...leases,
  ...links,
  ...operators,
  ...objects,
  ...stored,
  ...rows,
  ...credit,
  ...reloads,
  ...lanes,
  ...actors,
  ...durable,
  ...bank,
  ...supervision,
  ...shards,
  ...nested,
  ...members,
  ...causes,
  ...blame,
  ...isolation,
};

/** Returns all violations in a history. */
export function check(events: readonly HistoryEvent[], constants: Constants): Violation[] {
  const historyIndex = new HistoryIndex(events, constants);
  return Object.entries(invariants).flatMap(([rule, invariant]) =>
    invariant(historyIndex).map((finding) => ({ rule, ...finding })),
  );
}
