// The operator's side of reverse dialling: lists and reaches nodes through the service that they have dialled.
import type { Socket } from 'node:net';
import { ClusterError } from '@muster/base';
import { Keyring } from '../handshake/keyring.ts';
import type { Clock, Credential, Role } from '../seams.ts';
import { dialFailed } from '../transport/failure.ts';
import { openTcp, AddressCache } from '../transport/open-tcp.ts';
import type { OpenWaiting } from './accept-nodes.ts';
import { hereLine, readGreeting, readLines, readRefusal } from './greeting.ts';
import { endLine, readNode, writeQuestion, type OperatorRequest } from './operator-lines.ts';
import { waitingAddress, waitingName } from './waiting-name.ts';

export interface ReachOptions {
  readonly clock: Clock;
  /** `host:port` at which a service accepts nodes. */
  readonly service: string;
  /** `observer` or `operator`. */
  readonly role: Role;
  /** The cluster secret, or the key of that role. */
  readonly credential: Credential;
  /** Replaces `credential`. @internal */
  readonly keyring?: Keyring<Credential>;
  /** Whether links use TLS. */
  readonly secure: boolean;
}

/** Connects to nodes that cannot be dialled, through a service that they have dialled. */
export class ReachedNodes {
  readonly #options: ReachOptions;
  readonly #addressCache: AddressCache = new AddressCache();
  /** The ids of the nodes by name. */
  #ids: ReadonlyMap<string, string> = new Map();

  constructor(options: ReachOptions) {
    this.#options = options;
  }

  /** Asks the service for the addresses of its nodes. @throws ClusterError `unreachable`, `unauthorized`, `bad_options` */
  async list(lost: AbortSignal): Promise<string[]> {
    const ids: string[] = [];
    const socket = await this.#ask(undefined, lost, (line) => {
      const id = readNode(line);
      if (id !== undefined) ids.push(id);
      return line === endLine;
    });
    socket.destroy();
    this.#ids = new Map(ids.map((id) => [waitingName(id), id]));
    return ids.map((id) => waitingAddress(id, this.#options.secure ? 'wss' : 'ws'));
  }

  /** Opens a connection to a node of the last list. */
  readonly open: OpenWaiting = (name, lost) =>
    this.#ask(this.#ids.get(name) ?? name, lost, (line) => line === hereLine);

  /** Asks on a new connection. `isLast`: whether this line of the answer is the last one. */
  #ask(id: string | undefined, lost: AbortSignal, isLast: (line: string) => boolean): Promise<Socket> {
    const { credential, keyring = new Keyring([credential]) } = this.#options;
    return keyring.attempt((key) => this.#askWith(key, id, lost, isLast));
  }

  async #askWith(key: Credential, id: OperatorRequest['id'], lost: AbortSignal, isLast: (line: string) => boolean) {
    const { clock, service, role } = this.#options;
    const socket = await openTcp(service, { clock, addressCache: this.#addressCache, lost, urgent: false }).catch(
      (error: Error) => {
        throw dialFailed(service, error);
      },
    );
    await new Promise<void>((resolve, reject) => {
      socket.once('close', () => reject(refusal(service, 'closed', 'it has closed the connection')));
      let isGreeted = false;
      const stop = readLines(socket, (line) => {
        try {
          if (!isGreeted) socket.write(`${this.#questionTo(line, { role, id }, key)}\n`);
          else if (isLast(checked(service, line))) {
            stop();
            resolve();
          }
          isGreeted = true;
        } catch (error) {
          reject(error);
          socket.destroy();
        }
      });
    });
    return socket;
  }

  #questionTo(line: string, question: OperatorRequest, credential: Credential): string {
    const { service, secure } = this.#options;
    const greeting = readGreeting(line);
    if (greeting === undefined) throw refusal(service, 'no-service', 'no service accepts nodes there; check the port');
    if (greeting.secure !== secure)
      throw refusal(service, 'tls', secure ? 'its nodes do not use TLS' : 'its nodes use TLS; give certificates');
    return writeQuestion(question, greeting, credential);
  }
}

function checked(service: string, line: string): string {
  const { reason, text = '' } = readRefusal(line) ?? {};
  if (reason === 'malformed') throw refusal(service, reason, 'its build of Muster does not pass operators on');
  if (reason !== undefined) throw refusal(service, reason, text.replace(/\.$/, ''));
  return line;
}

function refusal(service: string, detail: string, why: string): ClusterError {
  const code = detail === 'closed' || detail === 'absent' ? 'unreachable' : 'unauthorized';
  return new ClusterError(code, `${service} does not lead to its nodes: ${why}.`, { detail });
}
