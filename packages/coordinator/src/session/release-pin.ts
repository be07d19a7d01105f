// Pins a request to one release of the jobs module, for the option `release`, while nodes run different releases.
import { ClusterError } from '@muster/base';

interface Candidate {
  readonly name: string;
  readonly release: string | undefined;
}

/** A release is `DIGEST` or `NAME+DIGEST`, and can be asked for by its name alone. */
export function isCalled(release: string | undefined, name: string): boolean {
  return release === name || release?.replace(/\+[0-9a-f]{12}$/, '') === name;
}

/** The release on which all jobs of a request run: its parts, their retries and their children. Nodes check it again when a job begins. */
export class ReleasePin {
  /** The pinned release. Undefined: any release will do, and none was chosen yet. */
  name: string | undefined;

  constructor(option: string) {
    this.name = option === 'same' ? undefined : option;
  }

  /** The release that most parts can run on, and among those the one that most of their nodes have. */
  bestFor(parts: readonly (readonly Candidate[])[]): string | undefined {
    if (this.name !== undefined) return this.name;
    const all = parts.flat().flatMap(({ release }) => release ?? []);
    const scored = Array.from(new Set(all), (name) => ({
      name,
      parts: parts.filter((nodes) => nodes.some(({ release }) => release === name)).length,
      nodes: all.filter((release) => release === name).length,
    }));
    return scored.sort((a, b) => b.parts - a.parts || b.nodes - a.nodes)[0]?.name;
  }

  /**
   * Whether the node runs the pinned release. If none was chosen yet, the first node decides. A node without a release
   * is rejected, since it would ignore the pin.
   */
  admits({ release }: Candidate): boolean {
    return release !== undefined && isCalled(release, (this.name ??= release));
  }

  refusal(job: string, nodes: readonly Candidate[]): ClusterError {
    const found = [...new Set(nodes)]
      .slice(0, 10)
      .map(({ name, release }) => `${name} runs ${release ?? 'an unknown one'}`);
    const text = `The request needs ${this.name === undefined ? 'one release' : `release ${this.name}`}, but ${found.join(', ')}.`;
    return new ClusterError('unavailable', `${text} Finish the release, or roll it back.`, { job, detail: 'release' });
  }
}
