// Implements `connect`: sets up secrets, TLS, the transport and the guardian, and creates the `Cluster` handle.
// `connect` loads this file on first use.
import { holdProcess, systemClock, systemEntropy, warn } from '@muster/base';
import { expectNode } from '@muster/base/files';
import { certificateEnds, connectionCode, followEnds } from '@muster/rexi';
import { checkTls, jobWaits, Keyring, prepareTransport, warnOfSecrets, wsTransport } from '@muster/rexi';
import type { ConnectOptions, Seams } from '@muster/coordinator';
import { AcceptedNodes, certificates, checkConnect, checkNodes, infoOfSource, isNodeSource } from '@muster/coordinator';
import { assemble } from './assemble.ts';
import { assembleWith, Cluster } from './cluster.ts';
import { withEnvironment } from './environment.ts';

assembleWith(assemble);

/** Creates a cluster handle, which starts dialling. `hold` keeps the process alive until its result is called. */
export function newCluster<Jobs = Record<string, never>>(
  options: ConnectOptions,
  seams: Seams,
  hold: () => () => void,
): Cluster<Jobs> {
  return new Cluster<Jobs>(options, seams, hold);
}

/** Implements `connect`: checks the options, creates the cluster handle, and waits for its nodes. */
export async function open<Jobs>(given: Partial<ConnectOptions>): Promise<Cluster<Jobs>> {
  expectNode();
  const options = withEnvironment(checkConnect(given));
  const { clock = systemClock, entropy = systemEntropy } = options.seams ?? {};
  const spawn = options.seams?.spawn ?? (await guardianCode()).spawnGuardian;
  const { id = 'coordinator' } = options;
  const tls = certificates(options);
  const keyring = options.seams?.keyring ?? Keyring.of(options);
  const unfollowFile = keyring.follow(warnOfSecrets);
  const warnOfEnd = (text: string): void => warn(`${id}: ${text}.`, { code: 'MUSTER_CERTIFICATE' });
  // Programs of 0.4 keep their output: they have `tls` without `secretFile`. So does a runner, whose node warns.
  const isQuiet = given.tls !== undefined && given.secretFile === undefined;
  const unfollowEnds = followEnds(clock, () => (isQuiet ? [] : certificateEnds(tls)), warnOfEnd);
  const unfollow = (): void => (unfollowFile(), unfollowEnds());
  const hold = options.seams?.isBackground === true ? () => () => undefined : keepAlive();
  const release = hold();
  let accepted: AcceptedNodes | undefined;
  try {
    if (tls !== undefined) await checkTls(tls, { id, role: 'coordinator' });
    accepted = await acceptedNodes(options, { clock, entropy, keyring });
    const openWaiting = accepted?.open;
    const transport = options.seams?.transport ?? wsTransport({ clock, entropy, tls, keyring, openWaiting });
    const closed = async (): Promise<void> => {
      unfollow();
      accepted?.close();
      await options.seams?.closed?.();
    };
    const cluster = newCluster<Jobs>(
      { ...options, ...(tls && { tls }), ...(accepted && { nodes: accepted }) },
      { ...options.seams, clock, entropy, transport, keyring, spawn: (events) => spawn(events, openWaiting), closed },
      hold,
    );
    if (accepted !== undefined)
      accepted.reportTrouble = (trouble) => void cluster.emit('trouble', infoOfSource(trouble));
    try {
      await cluster.whenUp(options.minNodes ?? 1);
    } catch (error) {
      const why = accepted?.trouble;
      await cluster.close();
      throw why ?? error;
    }
    return cluster;
  } catch (error) {
    unfollow();
    accepted?.close();
    throw error;
  } finally {
    release();
  }
}

/** Like `connect`, for nodes that are still starting. The guardian starts meanwhile. */
export async function connectWhen<Jobs>(options: Promise<ConnectOptions>): Promise<Cluster<Jobs>> {
  options.catch(() => undefined); // It may fail before it is awaited.
  const guardians = (await guardianCode()).sharedProcess();
  prepareTransport('dial');
  try {
    return await open(await options);
  } finally {
    const release = holdProcess();
    await guardians.endIfUnused();
    release();
  }
}

/** Loads the guardian's code on demand, since a service with its node inside does not need it. */
function guardianCode() {
  return connectionCode(import('@muster/coordinator/spawn-guardian'));
}

/** Opens the port for nodes that dial this service, if there is one. */
async function acceptedNodes(
  { accept, nodes, tls }: ConnectOptions,
  seams: Required<Pick<Seams, 'clock' | 'entropy' | 'keyring'>>,
): Promise<AcceptedNodes | undefined> {
  if (accept === undefined) return undefined;
  if (!isNodeSource(nodes) && nodes.length > 0) checkNodes(nodes);
  const { listen } = accept;
  return AcceptedNodes.open({ ...seams, nodes, listen, secret: seams.keyring.first, secure: tls !== undefined });
}

/**
 * Returns `hold`, which keeps the process alive until the function that it returns is called. Requests use it, since
 * sockets and the guardian never keep the process alive.
 */
function keepAlive(): () => () => void {
  let holds = 0;
  let letGo: (() => void) | undefined;
  return () => {
    holds += 1;
    letGo ??= holdProcess();
    let held = true;
    // If this runs inside a job, the job gives up its slot while it waits.
    const goOn = jobWaits();
    return () => {
      if (held) goOn();
      holds -= held ? 1 : 0;
      held = false;
      if (holds > 0) return;
      letGo?.();
      letGo = undefined;
    };
  };
}
