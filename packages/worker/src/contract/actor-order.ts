// The names of the built-in commands about an actor, such as `$down`, which its node handles instead of the actor.

const aboutLogs = ['where', 'begin', 'keys', 'give', 'take', 'gone', 'roster', 'held', 'batch'] as const;

/** All requests about an actor that its node handles itself. */
export const actorOrders: readonly ActorOrder[] = [
  'down',
  'move',
  'vacate',
  'link',
  'exit',
  'delete',
  'wake',
  'list',
  'read',
  'snapshot',
  ...aboutLogs,
];

/**
 * Requests about an actor that its node handles itself. They are cast like messages: `index.$down`. Handlers cannot
 * have such names.
 *
 * - `down` is answered when the actor ends. `move` also ends it, and so does `vacate` unless it is durable.
 * - `link` is answered like `down`, and starts the actor if necessary. Its arguments name the other actor. If the
 *   session of the link's coordinator is lost, the state of the other actor is unknown, so this one ends.
 * - `exit` reports the end of the other actor of a link. It is answered at once.
 *
 * `snapshot` finds and moves the snapshots of actors that are not durable, whether or not the node has the kind.
 *
 * Durable actors: `delete` deletes one, `list` is answered with keys of the kind, `read` with entries of a log, and
 * `wake` with `due` if a reminder is due.
 *
 * Logs that only one node has:
 *
 * - `where` is answered with `here` if the node has the log of this durable actor, with `given` if it has begun to give it
 *   away, otherwise with `none`. `begin` creates an empty log if there is none, or takes back one that was to be given away.
 * - `keys` is answered with the keys of this kind whose logs the node has.
 * - `give` ends the actor, and is answered with entries of its log. `take` gives them to another node, in order. `gone`
 *   removes the log where it was.
 * - `held` is answered with names of all kinds. `roster` exchanges the list of the nodes that hold logs.
 * - `batch` is one step of a move for many logs.
 */
export type ActorOrder =
  'down' | 'move' | 'vacate' | 'link' | 'exit' | 'delete' | 'wake' | 'list' | 'read' | 'snapshot' | LogOrder;

/** Requests about a log. A node answers them whether or not its jobs have the kind. */
export type LogOrder = (typeof aboutLogs)[number];

export const logOrders: ReadonlySet<string> = new Set(aboutLogs);
