import { ownBuild } from '../capabilities.ts';
import { peerOf, whyTooOld } from '../peer.ts';
import type { Clock, Credential, Entropy, ListenOptions, Role } from '../seams.ts';
import { normalAuthority } from './authority.ts';
import { buildHeader, readBuild, writeBuild } from './build.ts';
import { certificateFlaw, certifiedRole, ownerOf, plain, type Certificate, type Underlay } from './certificate.ts';
import { everyRole, readClaim, writeChallenge, writeEvidence, type Claim } from './claim.ts';
import { evidence, flaw, mac, same } from './evidence.ts';
import { keysOf } from './identity.ts';
import type { Keyring } from './keyring.ts';
import { Nonces } from './nonces.ts';
import { subprotocol, type Transcript } from './transcript.ts';
import { refusedFor, refused, wrongProtocol, type Refused, type Verdict } from './verdict.ts';

/** The headers of an upgrade request that the handshake uses. */
export interface UpgradeRequest {
  readonly host: string | undefined;
  readonly origin: string | undefined;
  /** The raw `Sec-WebSocket-Protocol`. */
  readonly protocols: string | undefined;
  readonly authorization: string | undefined;
  /** `Rexi-Build`. */
  readonly build?: string | undefined;
  /** The connection of the request. Default: one without TLS. */
  readonly underlay?: Underlay;
}

export interface HandshakeAcceptorOptions extends Pick<
  ListenOptions,
  'identity' | 'secret' | 'origins' | 'roles' | 'build'
> {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** Replaces `secret`. */
  readonly keyring?: Keyring<Credential> | undefined;
  /** The names of this listener, as returned by `authoritySet`. They are read for each request. */
  readonly authorities: () => ReadonlySet<string>;
  /** How long a nonce is valid, in ms. Default 5000. */
  readonly nonceLifetime?: number | undefined;
  /** Maximum number of remembered used nonces. If it is reached, new links must wait. Default 4096. */
  readonly usedNonces?: number | undefined;
}

const defaultRoles: readonly Role[] = everyRole.filter((role) => role !== 'worker');

/**
 * The listener's side of the handshake. It decides from the headers of a request, without access to sockets.
 *
 *     client                                              listener
 *       | -- GET, Upgrade, rexi.1 ------------------------> |
 *       | <- 401, WWW-Authenticate: id, incarnation, nonce - |
 *       | -- GET, Upgrade, rexi.1, Authorization ----------> |  judges
 *       | <- 101, Rexi-Proof ------------------------------- |
 * verifies, and only then reads frames
 */
export class HandshakeAcceptor {
  readonly #options: HandshakeAcceptorOptions;
  readonly #nonces: Nonces;

  constructor(options: HandshakeAcceptorOptions) {
    this.#options = options;
    const { clock, entropy, nonceLifetime: lifetime, usedNonces: max } = options;
    this.#nonces = new Nonces({ clock, entropy, lifetime, max });
  }

  /** Number of remembered used nonces. */
  get remembered(): number {
    return this.#nonces.remembered;
  }

  /** Judges one request. Only an accepted one changes the state: its nonce is used. */
  judge(request: UpgradeRequest): Verdict {
    const checkRequest = this.#checkRequest(request);
    if (checkRequest !== undefined) return checkRequest;
    if (request.authorization === undefined) return this.#challenge();
    const { underlay = plain } = request;
    const claim = readClaim(request.authorization, this.#options.identity, underlay.binding);
    if (claim === undefined) return refused('malformed', `The Authorization header is not valid for ${subprotocol}.`);
    const isProved = (key: Credential): boolean => same(claim.shown.proof, mac('client', claim.about, key));
    const secret = this.#options.keyring?.find(isProved) ?? this.#options.secret;
    return this.#checkClaim(claim, underlay, secret) ?? this.#accept(claim.about, request.build, secret);
  }

  /** Checks that apply to every request, with or without `Authorization`. */
  #checkRequest({ protocols, origin, host, underlay = plain }: UpgradeRequest): Refused | undefined {
    // A client without a valid certificate learns nothing else about this node.
    const { flaw } = underlay.certificate ?? {};
    if (flaw !== undefined) return refusedFor(flaw);
    const offered = (protocols ?? '').split(',', 16).map((name) => name.trim());
    if (!offered.includes(subprotocol)) return wrongProtocol(offered);
    if (origin !== undefined && !this.#options.origins?.includes(origin)) {
      return refused('origin', `The Origin "${origin}" is not allowed; add it to the listener's origins.`);
    }
    return this.#checkName(normalAuthority(host, underlay.certificate ? 'wss' : 'ws') ?? '');
  }

  /** The checks run from the cheapest to the most expensive. */
  #checkClaim({ about, shown }: Claim, { certificate }: Underlay, secret: Credential): Refused | undefined {
    const checkName = this.#checkName(about.authority);
    if (checkName !== undefined) return checkName;
    const roles = this.#options.roles ?? defaultRoles;
    if (!roles.includes(about.role)) return refused('role', `This listener does not accept the role "${about.role}".`);
    const uncertified = certificate && checkOwner(certificate, about);
    if (uncertified !== undefined) return uncertified;
    const wrong =
      this.#nonces.flaw(about.serverNonce) ?? flaw('client', about, secret, shown, keysOf(this.#options.entropy));
    return wrong && refusedFor(wrong);
  }

  #checkName(name: string): Refused | undefined {
    const known = this.#options.authorities();
    if (known.has(name)) return undefined;
    return refused(
      'authority',
      `This listener is not known as "${name}"; its names: ${[...known].join(', ')}. Add the name with advertise.`,
    );
  }

  #accept(about: Transcript, said: string | undefined, secret: Credential): Verdict {
    const { identity, entropy, build = ownBuild } = this.#options;
    const theirs = readBuild('client', about, secret, said);
    if (theirs === undefined) {
      return refused(
        'proof',
        `The ${buildHeader} header does not match its proof; something between the two sides changes headers.`,
      );
    }
    const peer = peerOf({ role: about.role, id: about.clientId, incarnation: about.clientIncarnation }, theirs, build);
    const why = whyTooOld(peer);
    if (why !== undefined) return refused('version', why);
    this.#nonces.use(about.serverNonce);
    const proof = writeEvidence(evidence('server', about, secret, identity.seed, keysOf(entropy)));
    const headers = { 'Rexi-Proof': proof, [buildHeader]: writeBuild('server', about, secret, build) };
    return { kind: 'accepted', peer, headers, opening: { side: 'server', about, secret } };
  }

  #challenge(): Refused {
    const { id, incarnation } = this.#options.identity;
    const challenge = writeChallenge({
      serverId: id,
      serverIncarnation: incarnation,
      serverNonce: this.#nonces.issue(),
    });
    const text = 'Prove that you know the secret of this cluster.';
    return { kind: 'challenge', status: 401, headers: { 'WWW-Authenticate': challenge }, text };
  }
}

/** The refusal of a valid certificate that belongs to someone else. */
function checkOwner(certificate: Certificate, { clientId: id, role }: Transcript): Refused | undefined {
  const wrong = certificateFlaw(certificate, { id, role });
  const wanted = ownerOf({ id, roles: [certifiedRole(role)] });
  return wrong && refusedFor(wrong, `It is for ${ownerOf(certificate)}; use one for ${wanted}.`);
}
