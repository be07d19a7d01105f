// Holds the cluster secrets of a process, and follows their file, so that the secret can be rotated without a restart.
import { badOptions, ClusterError, messageOf, shown, systemClock, warn } from '@muster/base';
import { readSecretFile } from '@muster/base/files';
import { descriptorIn, isPipe } from '@muster/base/os';
import { createHmac } from 'node:crypto';
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Credential } from '../seams.ts';
import { followFiles } from './follow-files.ts';
import { looksLikeRoleKey } from './role-key.ts';

const minSecret = 16;
/** Milliseconds between two polls of a file. */
const interval = 1_000;

type SecretSource = Readonly<{ secret?: string | Uint8Array | undefined; secretFile?: string | undefined }>;
/** The secrets in a text. One secret may have several lines, so the second begins with a mark. */
export function secretsIn(text: string): string[] {
  return text.split(/^also:/m).map((one) => one.trim());
}

/** Checks one secret. White space around a string, such as the end of a file, is no part of it. @throws ClusterError `bad_options` */
export function secretBytes(secret: string | Uint8Array | undefined): Uint8Array {
  const bad = (text: string): ClusterError => badOptions(text, { detail: 'secret' });
  const bytes = typeof secret === 'string' ? Buffer.from(secret.trim()) : secret;
  if (!(bytes instanceof Uint8Array))
    throw bad(`secret must be the secret of the cluster's nodes, as a string or bytes; got ${shown(secret)}.`);
  if (looksLikeRoleKey(Buffer.from(bytes).toString('latin1')))
    throw bad('This is the key of a role, for operators; nodes and services need the secret of the cluster.');
  if (bytes.length >= minSecret) return bytes;
  throw bad(`The cluster secret must have at least ${minSecret} bytes; got ${bytes.length}.`);
}

/**
 * Warns that the secret file cannot be used. A missing file is no problem: a program may remove it after reading it.
 */
export function warnOfSecrets({ message, cause }: Error): void {
  const isRemoved = (cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
  if (!isRemoved) warn(`The secrets stay. ${message}`, { code: 'MUSTER_SECRET' });
}

/**
 * The current cluster secrets of a process: one, or two while the cluster changes from one to the other. Both are accepted for
 * links and page tokens; new ones use the first. An operator may have role keys instead. @internal
 */
export class Keyring<Key extends Credential = Uint8Array> {
  #all: readonly Key[];
  /** The file's keys, if none of them is in `all`. Using them would end every link, so they wait until a peer has them. */
  #pending: readonly Key[] = [];
  #read: (() => readonly Key[]) | undefined;
  readonly #listeners: Set<() => void> = new Set();

  constructor(all: readonly Key[]) {
    this.#all = all;
  }

  /** Begins with `secret`, or else with the file. `parse` checks one secret. @throws ClusterError `bad_options` */
  static of<Key extends Credential = Uint8Array>(source: SecretSource, parse?: (one: string) => Key): Keyring<Key> {
    const { secret, secretFile: file } = source;
    const keysIn = (given: typeof secret): Key[] => {
      const parts = secretsIn(String(given instanceof Uint8Array ? Buffer.from(given) : given));
      if (parts.length > 2) throw badOptions(`There may be two secrets at most; got ${parts.length}.`);
      return (parts.length > 1 ? parts : [given]).map((one) => (parse ?? secretBytes)(one as string) as Key);
    };
    const keyring = new Keyring(keysIn(secret ?? (file && readSecretFile(file))));
    // Standard input, pipes and descriptors can be read only once.
    if (!file || file === '-' || isPipe(file) || descriptorIn(file) !== undefined) return keyring;
    const path = resolve(file);
    keyring.#read = () => keysIn(readSecretFile(path));
    return keyring;
  }

  get all(): readonly Key[] {
    return this.#all;
  }

  get first(): Key {
    return this.#all[0] as Key;
  }

  /** Its secrets in base64, for the keyring of another process. */
  get encoded(): string[] {
    return this.#all.map((secret) => Buffer.from(secret as Uint8Array).toString('base64'));
  }

  /** Short hashes that identify its secrets without revealing them. */
  get fingerprints(): string[] {
    return this.encoded.map((secret) => createHmac('sha256', secret).update('fingerprint').digest('hex').slice(0, 8));
  }

  /** Reads the file now. Returns the reason if its secrets are not used. */
  check(): string | undefined {
    try {
      this.#poll();
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  has(key: Key): boolean {
    return this.#all.some((one) => isDeepStrictEqual(one, key));
  }

  set(all: readonly Key[]): void {
    this.#pending = [];
    if (isDeepStrictEqual(all, this.#all)) return;
    this.#all = all;
    for (const changed of this.#listeners) changed();
  }

  /** Calls `changed` after each change, until the returned function is called. */
  watch(changed: () => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  /** Uses what the file has now. @throws ClusterError `bad_options`; then nothing changes */
  reload(): void {
    this.set(this.#inFile());
  }

  /** Follows the file until the returned function is called. `complain` is called once for each distinct error. */
  follow(complain?: (error: Error) => void): () => void {
    return this.#read ? followFiles(systemClock, interval, () => this.#poll(), complain) : () => undefined;
  }

  /** For a listener: the key with which a client has proved itself, or else the first. */
  find(isProved: (key: Key) => boolean): Key {
    if (this.#pending.some(isProved)) this.set(this.#pending);
    return this.#all.slice(1).find(isProved) ?? this.first;
  }

  /** For a client: dials with each key in turn, while the listener says that it has another. */
  async attempt<T>(dial: (key: Key) => Promise<T>, tried: readonly Key[] = [], key: Key = this.first): Promise<T> {
    try {
      const reached = await dial(key);
      this.find((one) => isDeepStrictEqual(one, key));
      return reached;
    } catch (error) {
      const { code, detail, text } = error as ClusterError;
      if (detail !== 'proof') throw error;
      const why = this.check();
      const refused = new Keyring([...tried, key]);
      const next = [...this.#all, ...this.#pending].find((one) => !refused.has(one));
      if (next !== undefined) return this.attempt(dial, refused.all, next);
      if (why === undefined) throw error;
      throw new ClusterError(code, `${text} This side cannot use its secret file. ${why}`, { detail, cause: error });
    }
  }

  /** @throws ClusterError `bad_options` if the file is not used */
  #poll(): void {
    this.#pending = this.#inFile();
    if (this.#pending.some((key) => this.has(key))) return this.set(this.#pending);
    throw badOptions('The file has none of the secrets in use, so it waits for a reload, or a peer that has it.');
  }

  #inFile(): readonly Key[] {
    const found = this.#read?.() ?? this.#all;
    const fresh = found.flatMap((key) => (key instanceof Buffer && !this.has(key) ? key.toString() : []));
    if (fresh.some((text) => this.#all.some((key) => key instanceof Buffer && key.toString().startsWith(text))))
      throw badOptions('The file has only the beginning of a secret in use. Write all of it.');
    const lines = fresh.flatMap((text) => text.split('\n'));
    if (!lines.some((line) => this.has(Buffer.from(line.trim()) as never))) return found;
    throw badOptions('The file has another line beside the secret in use. Begin a second secret with "also:".');
  }
}
