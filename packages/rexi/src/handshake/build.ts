import type { Build } from '../capabilities.ts';
import type { Credential } from '../seams.ts';
import { mac, proofBytes, same } from './evidence.ts';
import { readBytes, readParams, writeBytes, writeParams } from './header.ts';
import { fieldBytes, type Side, type Transcript } from './transcript.ts';

/*
 * Writes and reads the header in which each side of a handshake announces its version and capabilities:
 *
 *     Rexi-Build: Rexi version="0.7.0", supports="one another", proof="…"
 *
 * The proof covers everything before it, including fields of later builds, and the current handshake.
 */
export const buildHeader = 'Rexi-Build';

/** Distinguishes this proof from the proof of the transcript, which starts with the subprotocol. */
const domain = 'rexi build';

const proved = /^(.+), proof="([\w-]+)"$/;
const versionText = /^[\w.+-]{1,64}$/;
const capabilityName = /^[a-z][a-z0-9-]{0,39}$/;

export function writeBuild(side: Side, about: Transcript, secret: Credential, build: Build): string {
  const text = writeParams({ version: build.version, supports: build.capabilities.join(' ') });
  return `${text}, proof="${writeBytes(proofOf(side, about, secret, text))}"`;
}

/** Reads the build that `side` announced. Undefined: the header is invalid or was changed on its way. */
export function readBuild(
  side: Side,
  about: Transcript,
  secret: Credential,
  header: string | undefined,
): Build | undefined {
  if (header === undefined) return { version: '', capabilities: [] };
  const [, text = '', printed] = proved.exec(header) ?? [];
  const proof = readBytes(printed, proofBytes);
  if (proof === undefined || !same(proof, proofOf(side, about, secret, text))) return undefined;
  const params = readParams(text);
  const version = params?.get('version') ?? '';
  return {
    version: versionText.test(version) ? version : '',
    capabilities: (params?.get('supports') ?? '').split(' ').filter((name) => capabilityName.test(name)),
  };
}

function proofOf(side: Side, about: Transcript, secret: Credential, text: string): Uint8Array {
  return mac(side, about, secret, ...fieldBytes(domain), ...fieldBytes(text));
}
