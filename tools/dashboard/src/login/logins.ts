// Writes and reads the dashboard's file of logins, and checks passwords against its scrypt hashes.

// oxlint-disable-next-line no-restricted-imports -- secrets must never follow from a seed
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { badOptions } from '@muster/base';
import type { Person, Role } from '../options.ts';

/** Cost of a guess: 32 MiB and some 100 ms. */
const cost = { N: 2 ** 15, r: 8, p: 1, maxmem: 2 ** 26 };
const hashBytes = 32;
const line = /^([\w.@-]{1,64}) (observer|operator) ([\w-]{22}) ([\w-]{43})$/;

interface Login {
  readonly role: Role;
  readonly salt: Buffer;
  readonly hash: Buffer;
}

/** Creates a user's line for the file of logins. The password cannot be read from it. */
export async function loginLine(name: string, role: Role, password: string): Promise<string> {
  if (password.length < 8) throw badOptions('A password must have at least 8 characters.');
  const salt = randomBytes(16);
  const made = `${name} ${role} ${salt.toString('base64url')} ${(await hashOf(password, salt)).toString('base64url')}`;
  if (line.test(made)) return made;
  throw badOptions(`A name must have 1 to 64 characters of A-Z a-z 0-9 . _ @ -; got ${JSON.stringify(name)}.`);
}

/** The users who may log in, as the file of logins lists them. */
export class Logins {
  readonly #all: Map<string, Login> = new Map();
  /** Passwords are checked one at a time, so that guessing is slow and needs little memory. */
  #lastCheck: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  /** @throws ClusterError `bad_options` for an invalid line */
  constructor(text: string) {
    for (const [at, one] of text.split('\n').entries()) {
      if (one.trim() === '' || one.startsWith('#')) continue;
      const [, name = '', role = '', salt = '', hash = ''] = line.exec(one.trim()) ?? [];
      if (name === '')
        throw badOptions(`Line ${at + 1} of the logins is invalid; make one with "muster dashboard login NAME".`);
      this.#all.set(name, {
        role: role as Role,
        salt: Buffer.from(salt, 'base64url'),
        hash: Buffer.from(hash, 'base64url'),
      });
    }
    if (this.#all.size === 0) throw badOptions('The file of logins is empty.');
  }

  /** Undefined: the name or the password is wrong. `busy`: too many others try, and nothing was checked. */
  async check(name: string, password: string): Promise<Person | 'busy' | undefined> {
    if (this.#waiting >= 20) return 'busy';
    this.#waiting += 1;
    const checked = this.#lastCheck.then(() => this.#check(name, password));
    this.#lastCheck = checked.catch(() => undefined);
    return checked.finally(() => (this.#waiting -= 1));
  }

  async #check(name: string, password: string): Promise<Person | undefined> {
    const login = this.#all.get(name);
    // An unknown name takes as long as a known one.
    const hash = await hashOf(password, login?.salt ?? Buffer.alloc(16));
    return login !== undefined && timingSafeEqual(hash, login.hash) ? { name, role: login.role } : undefined;
  }
}

function hashOf(password: string, salt: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    scrypt(password.normalize('NFKC'), salt, hashBytes, cost, (error, hash) => (error ? reject(error) : resolve(hash))),
  );
}
