// oxlint-disable-next-line no-restricted-imports -- secrets must never follow from a seed
import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { text } from '../http/exchange.ts';
import { send } from '../http/serve-node.ts';
import { cookieOf } from './cookie.ts';

/** Admits requests whose URL has the page's token. A cookie carries the token for the further requests of the page. */
export class TokenGate {
  readonly token: string = randomBytes(24).toString('hex');
  readonly #isSecure: boolean;

  /** `isSecure`: browsers reach the page over TLS. */
  constructor(isSecure: boolean) {
    this.#isSecure = isSecure;
  }

  /** Answers requests without the token. Returns whether it has. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<boolean> {
    const name = cookieNameOf(request);
    if (this.#fits(cookieOf(request, name))) return false;
    const [, query] = (request.url ?? '').split('?');
    if (this.#fits(new URLSearchParams(query).get('token'))) {
      const secure = this.#isSecure ? '; Secure' : '';
      response.setHeader('set-cookie', `${name}=${this.token}; Path=/; HttpOnly; SameSite=Strict${secure}`);
      return false;
    }
    await send(response, text(401, 'Open the address with the token, which the dashboard has printed at its start.'));
    return true;
  }

  #fits(token: string | null | undefined): boolean {
    const given = Buffer.from(token ?? '');
    return given.length === this.token.length && timingSafeEqual(given, Buffer.from(this.token));
  }
}

/** Names the cookie after the port. All ports of a host share cookies, so two dashboards would otherwise collide. */
function cookieNameOf({ headers: { host = '' } }: IncomingMessage): string {
  const [, port = ''] = /:(\d+)$/.exec(host) ?? [];
  return `muster-token-${port}`;
}
