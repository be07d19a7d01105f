// Builds and classifies the errors of links and sessions to nodes.
import type { ErrorCode } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { LinkEnd, Peer, SessionRefused } from '@muster/rexi';
import { CloseCode, ownBuild, tooOld } from '@muster/rexi';

/** Errors that a retry will not solve. */
const permanent: ReadonlySet<ErrorCode> = new Set(['unauthorized', 'version_mismatch', 'bad_options']);
/** Refusals of a single handshake. The next one may succeed. */
const temporary: ReadonlySet<string | undefined> = new Set(['foreign', 'old', 'replayed']);

/** Whether someone must fix a problem before the node can be reached. */
export function isPermanent(trouble: ClusterError | undefined): boolean {
  return trouble !== undefined && permanent.has(trouble.code) && !temporary.has(trouble.detail);
}

/** The error of a session whose link has ended, with advice. */
export function lostSession(node: string, end: LinkEnd): ClusterError {
  return new ClusterError('down', `The session with the node was lost: ${describe(end)}.`, { node });
}

/**
 * Codes that report a message which the other side does not know. Invalid values are excluded, because users cause
 * them.
 */
const unknownMessage: ReadonlySet<number> = new Set([
  CloseCode.badFrame,
  CloseCode.badMessage,
  CloseCode.forbidden,
  CloseCode.badState,
]);

/** Whether a link ended because of a protocol violation. */
export function isViolation({ code }: LinkEnd): boolean {
  return unknownMessage.has(code) || code === CloseCode.badValue || code === CloseCode.tooLarge;
}

/** The error if a link ended because the versions of both sides differ. Undefined: another reason. */
export function versionError(peer: Peer, { code, reason }: LinkEnd): ClusterError | undefined {
  if (!unknownMessage.has(code) || peer.version === ownBuild.version) return undefined;
  return tooOld(peer, `does not understand this one (${reason.replace(/\.$/, '')})`);
}

/** The node refused to open or to resume the session. */
export function refusedSession(node: string, { code, reason }: SessionRefused): ClusterError {
  const text =
    code === 'session_unknown'
      ? `The session with the node was lost: ${reason} when its link was back.`
      : `The node refused the session: ${reason}.`;
  return new ClusterError(code === 'fenced' ? 'fenced' : 'down', text, { node });
}

/** The node's process has ended: nothing listens at its address, or a new process does. */
export function endedProcess(node: string, cause?: ClusterError): ClusterError {
  const how =
    cause === undefined ? 'and a new one was started' : "and nothing listens at its address; see the node's log";
  return new ClusterError('down', `The session with the node was lost: its process has ended, ${how}.`, {
    node,
    ...(cause && { cause }),
  });
}

function describe({ by, code, reason }: LinkEnd): string {
  if (by === 'silent') {
    const fault = reason === '' ? '' : ` (${reason})`;
    return `the link broke without an error${fault}; check the network and the node's log`;
  }
  if (reason !== '') return reason.replace(/\.$/, '');
  if (code === 1006)
    return "the node closed the connection without an error; its process has ended or something cut the link: see the node's log";
  const [name] = Object.entries(CloseCode).find(([, known]) => known === code) ?? ['unknown'];
  return `it was closed with code ${code} (${name})`;
}

/** The identity of a node. */
export interface NodeIdentity {
  readonly address: string;
  readonly id: string | undefined;
  readonly incarnation: string | undefined;
}

/** Rejects a second address of a known node, and a second node with the same id. */
export function duplicateNode(address: string, peer: Peer, others: Iterable<NodeIdentity>): ClusterError | undefined {
  for (const other of others) {
    if (other.incarnation === peer.incarnation) {
      const text = `${other.address} and ${address} are the same node, "${peer.id}"; list it once.`;
      return new ClusterError('bad_options', text, { detail: 'incarnation' });
    }
    if (other.id === peer.id) {
      const text = `Two nodes have the id "${peer.id}": ${other.address} and ${address}, which is ignored; give each node its own id.`;
      return new ClusterError('bad_options', text, { detail: 'id' });
    }
  }
  return undefined;
}

/** The state of a node that may not be up. */
export interface NodeTrouble {
  readonly address: string;
  readonly state: string;
  readonly trouble: ClusterError | undefined;
}

/**
 * The error for too few reachable nodes, with the problem of each one. `after`: the timeout in ms. Undefined: waiting
 * would not help.
 */
export function tooFewUp(nodes: readonly NodeTrouble[], count: number, after: number | undefined): ClusterError {
  const down = nodes.filter(({ state }) => state !== 'up');
  const cause = (down.find(({ trouble }) => isPermanent(trouble)) ?? down.find(({ trouble }) => trouble))?.trouble;
  const code = cause !== undefined && isPermanent(cause) ? cause.code : 'unreachable';
  const when = after === undefined ? '' : ` after ${after} ms`;
  const troubles = down.map(describeTrouble).join('; ');
  return new ClusterError(code, `Fewer than ${count} of ${nodes.length} nodes are up${when}: ${troubles}.`, { cause });
}

/** Names the address exactly once. */
function describeTrouble({ address, state, trouble }: NodeTrouble): string {
  const text = trouble?.text.replace(/\.$/, '') ?? `it is ${state}`;
  return text.includes(address) ? text : `${address}: ${text}`;
}
