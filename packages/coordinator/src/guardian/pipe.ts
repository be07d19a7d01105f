import type { TlsOptions } from '@muster/rexi';

/**
 * Coordinators and guardians exchange lines of JSON: over the standard input of the guardians' process, and back over
 * its file descriptor 3. A line is `[guardian, message]`. The pipe is private, and ends with the coordinator's process.
 *
 * A coordinator starts the installed version of the guardian, which may be a later one. So existing messages stay, and new fields must be optional.
 */
export type Line<Message> = readonly [guardian: number, message: Message];

/** The first line: the identity of the coordinator. */
export interface Begin {
  readonly do: 'begin';
  /** The number of this guardian. Nodes refuse a lower number than they have seen for the incarnation. */
  readonly number: number;
  readonly id: string;
  readonly incarnation: string;
  /** Base64: the key that proves the incarnation, and the cluster secret. */
  readonly seed: string;
  readonly secret: string;
  /** The certificates, if any, with absolute paths. */
  readonly tls?: TlsOptions;
  readonly constants: Readonly<Record<string, number>>;
}

export type ToGuardian =
  | Begin
  /**
   * Link to this node, then answer `linked`. No job is cast to it before. Repeated: the node has these addresses now.
   * Without an id, the coordinator is connecting as well: link to the node that answers, once, and say nothing.
   */
  | {
      readonly do: 'node';
      /** The name of the node between coordinator and guardian. */
      readonly address: string;
      /** The id that the node must have. */
      readonly node?: string;
      /** The addresses to dial in turn. Default: the name. */
      readonly addresses?: readonly string[];
    }
  /** Counters up to `to` may be cast after the answer `registered`. */
  | { readonly do: 'block'; readonly to: number }
  /** Renew the lease of this session. */
  | {
      readonly do: 'session';
      readonly address: string;
      readonly session: number;
      /** The node's own lease ends its jobs this long after the last renewal, in ms. */
      readonly bound: number;
    }
  /** The coordinator has given up this session: stop the renewals, inform the node, and answer `ended`. */
  | { readonly do: 'end'; readonly address: string; readonly session: number }
  /**
   * The coordinator no longer uses the node. Keep it for `bound` ms after the last renewal, until no job of this
   * incarnation can run there. Then answer `forgotten`.
   */
  | { readonly do: 'forget'; readonly address: string; readonly bound: number }
  /** The coordinator's secrets from now on, in base64. */
  | { readonly do: 'secrets'; readonly secrets: readonly string[] }
  /** A heartbeat, answered with `alive`. */
  | { readonly do: 'beat' }
  /** The coordinator closes normally: fence the remaining jobs and exit. */
  | { readonly do: 'release' };

export type FromGuardian =
  | { readonly is: 'linked'; readonly address: string }
  | { readonly is: 'registered'; readonly to: number }
  /** The answer to a beat. A guardian that does not answer was stopped, and is replaced. */
  | { readonly is: 'alive' }
  /** `stamp`: the newest echoed timestamp of the session. 0: none. */
  | { readonly is: 'ended'; readonly address: string; readonly session: number; readonly stamp: number }
  /** The node was dropped as requested. */
  | { readonly is: 'forgotten'; readonly address: string }
  /** Sent before the fence of a coordinator that is still alive, which must then start a new incarnation. */
  | { readonly is: 'fencing'; readonly why: string };

/** Ends a guardian at once, like SIGKILL. */
export interface Abort {
  readonly do: 'abort';
}

/** The last message of a guardian. */
export interface Gone {
  readonly is: 'gone';
}

/**
 * The guardian needs a connection to a node that dials this service. It arrives over the channel that Node has between processes, with the
 * number `ask` beside it.
 */
export interface Wants {
  readonly is: 'wants';
  readonly ask: number;
  /** See `waitingAddress`. */
  readonly name: string;
}

/** The guardian needs that connection no longer. */
export interface WantsNoMore {
  readonly is: 'wants-no-more';
  readonly ask: number;
}

export type ToProcess = Line<ToGuardian | Abort>;
export type FromProcess = Line<FromGuardian | Gone | Wants | WantsNoMore>;

/** Splits a byte stream into lines and parses each as JSON. */
export function lineReader<T>(take: (line: T) => void): (chunk: Buffer | string) => void {
  let rest = '';
  return (chunk) => {
    const lines = (rest + String(chunk)).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line !== '') take(JSON.parse(line) as T);
  };
}

export function toLine(message: ToProcess | FromProcess): string {
  return `${JSON.stringify(message)}\n`;
}
