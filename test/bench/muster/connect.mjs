// @ts-check
import { connect } from 'muster';

/**
 * @param {{
 *   addresses: string[],
 *   secret: string,
 *   shards?: readonly import('@muster/coordinator').Shard[],
 *   tls?: import('@muster/rexi').TlsOptions,
 * }} options
 */
export function connectTo({ addresses, secret, shards = [], tls }) {
  return connect({ nodes: addresses, secret, minNodes: addresses.length, shards, ...(tls !== undefined && { tls }) });
}
