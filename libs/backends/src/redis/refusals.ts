// Turns the error replies of Redis into `BackendError`s, each with a code and advice for the user.
import { BackendError, type BackendErrorCode } from '../backend-error.ts';

const denied = 'give the user the permissions that docs/reference/redis.md lists';
const login = 'check user and password';

/** The meaning of the first word of a Redis error, and what to do. */
const words: Readonly<Record<string, readonly [BackendErrorCode, string?]>> = {
  BUSY: ['unreachable'],
  CLUSTERDOWN: ['unreachable'],
  LOADING: ['unreachable'],
  MASTERDOWN: ['unreachable'],
  READONLY: ['unreachable'],
  TRYAGAIN: ['unreachable'],
  UNBLOCKED: ['unreachable'],
  // The primary has become a replica between a write and its WAIT.
  'WAIT cannot be used with replica': ['unreachable'],
  'max number of clients': ['unreachable', 'raise maxclients'],
  'cluster is down': ['unreachable'],
  'non local key': ['unreachable'],
  ASK: ['unreachable'],
  MOVED: ['unreachable'],
  NOREPLICAS: ['unconfirmed', 'the server has fewer replicas than its min-replicas-to-write'],
  OOM: ['full', 'Redis has no memory left: raise its maxmemory, or store less'],
  MISCONF: ['full', 'Redis cannot write to its disk'],
  NOAUTH: ['denied', login],
  WRONGPASS: ['denied', login],
  NOPERM: ['denied', denied],
  'ACL failure': ['denied', denied],
  'The user executing the script': ['denied', denied],
  'cluster support disabled': ['refused', 'this server is no member of a cluster: use the option url'],
  'No such master': ['refused', 'check sentinel.name'],
  'invalid bulk length': ['refused', 'a value is larger than proto-max-bulk-len: raise that'],
  NOGROUP: ['refused'],
  NOSCRIPT: ['refused'],
  WRONGTYPE: ['refused', 'another program uses this key: choose another prefix'],
};

/** Matches anywhere in the message, since Redis 6.2 prefixes a script's error. Key names come after the word. */
const firstWord = new RegExp(String.raw`\b(?:${Object.keys(words).join('|')})\b`);

/** An error that Redis has answered with. */
export class Refusal extends BackendError {
  /** The recognized word of the error, such as `NOGROUP`. Empty if there is none. */
  readonly word: string;

  constructor(cause: Error) {
    const [word = ''] = firstWord.exec(cause.message) ?? [];
    const [code, todo] = words[word] ?? ['refused'];
    // An old server repeats the arguments of a command that it does not know, such as a login.
    const [said = '', rest] = cause.message.split(/,? with args beginning with| script: [\da-f]{40}/);
    const text = said.replace(/^ERR (?=[A-Z]{3})/, '');
    super(code, todo === undefined ? text : `${text} (${todo})`, rest === undefined ? { cause } : {});
    this.word = word;
  }
}

/** Whether Redis has answered with one of these words. */
export function isRefusal(error: unknown, ...some: readonly string[]): error is Refusal {
  return error instanceof Refusal && some.includes(error.word);
}
