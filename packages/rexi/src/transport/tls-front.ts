import { constants } from 'node:crypto';
import type { ServerOptions } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import type { TlsOptions as TlsServerOptions, TLSSocket } from 'node:tls';
import type { Underlay } from '../handshake/certificate.ts';
import type { Identity } from '../seams.ts';
import { underlayOf } from './tls-connection.ts';
import { onlyTls13, type TlsMaterial, type TlsSource } from './tls-source.ts';

/**
 * The TLS part of a listener: creates its HTTPS server, reloads its certificates, and finds the TCP connection under
 * each TLS socket.
 */
export class TlsFront {
  readonly #source: TlsSource;
  readonly #identity: Identity;
  material: TlsMaterial;
  #server: Server | undefined;
  /** The TCP connections by both their ports, which are the same for the TLS socket. */
  readonly #below = new Map<string, Socket>();

  constructor(source: TlsSource, identity: Identity, material: TlsMaterial) {
    this.#source = source;
    this.#identity = identity;
    this.material = material;
  }

  /** Creates the server. Call it once. */
  server(settings: ServerOptions): Server {
    const server = createServer({ ...settings, ...context(this.material), ...acceptAll });
    server.on('connection', (socket: Socket) => {
      const name = endOf(socket);
      if (name === undefined) return void socket.destroy();
      this.#below.set(name, socket);
      socket.once('close', () => this.#below.delete(name));
    });
    return (this.#server = server);
  }

  /** The TCP connection of a TLS socket. Undefined: it is gone. */
  below(socket: Socket): Socket | undefined {
    return this.#below.get(endOf(socket) ?? '');
  }

  /** The properties of a TLS socket that the handshake needs. */
  underlay(socket: Socket): Underlay {
    return underlayOf(socket as TLSSocket, this.#source.pins);
  }

  /**
   * Reads the certificates again; returns whether they are others than before.
   * @throws ClusterError `bad_options` for certificates that cannot be used; those from before stay.
   */
  async reload(): Promise<boolean> {
    const before = this.material;
    this.material = await this.#source.read(this.#identity);
    const isRenewed = this.material !== before;
    if (isRenewed) this.#server?.setSecureContext(context(this.material));
    return isRenewed;
  }
}

/**
 * Clients without a valid certificate are refused by the handshake acceptor, which can explain the reason. A failed TLS handshake
 * could not.
 */
const acceptAll: TlsServerOptions = { requestCert: true, rejectUnauthorized: false };

/** Disables session resumption, because a resumed session would reuse the old check of the certificate. */
function context({ ca, cert, key }: TlsMaterial): TlsServerOptions & { secureOptions: number } {
  return { ca, cert, key, ...onlyTls13, secureOptions: constants.SSL_OP_NO_TICKET };
}

/** Undefined: the other end is gone. */
function endOf({ remoteAddress, remotePort, localPort }: Socket): string | undefined {
  return remotePort === undefined ? undefined : `${remoteAddress} ${remotePort} ${localPort}`;
}
