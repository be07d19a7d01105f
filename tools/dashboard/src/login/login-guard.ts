// oxlint-disable-next-line no-restricted-imports -- secrets must never follow from a seed
import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '@muster/base';
import { reply, text } from '../http/exchange.ts';
import { requestOf, send } from '../http/serve-node.ts';
import type { Person } from '../options.ts';
import { cookieOf } from './cookie.ts';
import type { Logins } from './logins.ts';

/** How long somebody stays logged in, in ms. */
const stayMs = 12 * 3_600_000;
const cookieName = 'muster-dashboard';
const maxSessions = 1_000;

const form = (sentence: string): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Log in – Muster</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="dashboard.css">
<body class="login">
<form method="post" action="login">
<h1>Muster</h1>
${sentence === '' ? '' : `<p role="alert">${sentence}</p>`}
<label>Name <input name="name" autocomplete="username" required autofocus></label>
<label>Password <input name="password" type="password" autocomplete="current-password" required></label>
<button>Log in</button>
</form>
</body>
</html>
`;

/** Puts the dashboard behind a login: serves the form, checks passwords, and keeps sessions in cookies. */
export class LoginGuard {
  readonly #logins: Logins;
  readonly #clock: Clock;
  readonly #isSecure: boolean;
  readonly #sessions: Map<string, { readonly person: Person; readonly until: number }> = new Map();

  /** `isSecure`: browsers reach the page over TLS. */
  constructor(logins: Logins, clock: Clock, isSecure: boolean) {
    this.#logins = logins;
    this.#clock = clock;
    this.#isSecure = isSecure;
  }

  /** Returns the user who has sent the request. Undefined: not logged in. */
  who(request: IncomingMessage): Person | undefined {
    const session = this.#sessions.get(cookieOf(request, cookieName) ?? '');
    return session !== undefined && session.until > this.#clock.now() ? session.person : undefined;
  }

  /** Handles login, logout, and requests of users who are not logged in. Returns whether it has answered. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<boolean> {
    const path = (request.url ?? '/').split('?')[0] ?? '/';
    if (path === '/login' && request.method === 'POST') return this.#logIn(request, response);
    if (path === '/logout' && request.method === 'POST') return this.#logOut(request, response);
    if (path === '/dashboard.css' || this.who(request) !== undefined) return false;
    const isPage = path === '/' || path === '/login';
    await send(response, isPage ? reply(200, 'text/html; charset=utf-8', form('')) : text(401, 'Log in first.'));
    return true;
  }

  async #logIn(request: IncomingMessage, response: ServerResponse): Promise<true> {
    const site = request.headers['sec-fetch-site'];
    const fields = new URLSearchParams(await requestOf(request, response).body());
    const isOwn = site === undefined || site === 'same-origin';
    const person = isOwn ? await this.#logins.check(fields.get('name') ?? '', fields.get('password') ?? '') : undefined;
    if (person === 'busy') {
      const page = form('The login is busy: too many try at the moment. Try again in a few seconds.');
      await send(response, reply(503, 'text/html; charset=utf-8', page, { 'retry-after': '3' }));
      return true;
    }
    if (person === undefined) {
      await send(response, reply(403, 'text/html; charset=utf-8', form('Name or password is wrong.')));
      return true;
    }
    // The new cookie replaces the old one, so nobody could log out of the old session any more.
    this.#sessions.delete(cookieOf(request, cookieName) ?? '');
    const token = randomBytes(24).toString('base64url');
    this.#sessions.set(token, { person, until: this.#clock.now() + stayMs });
    if (this.#sessions.size > maxSessions) this.#sessions.delete(this.#sessions.keys().next().value ?? '');
    await send(response, text(303, 'Welcome.', { location: './', 'set-cookie': this.#cookie(token, stayMs / 1_000) }));
    return true;
  }

  async #logOut(request: IncomingMessage, response: ServerResponse): Promise<true> {
    // The cookie is only sent by this page.
    this.#sessions.delete(cookieOf(request, cookieName) ?? '');
    await send(response, text(303, 'Goodbye.', { location: './', 'set-cookie': this.#cookie('', 0) }));
    return true;
  }

  #cookie(token: string, seconds: number): string {
    const secure = this.#isSecure ? '; Secure' : '';
    return `${cookieName}=${token}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`;
  }
}
