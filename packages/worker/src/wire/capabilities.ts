/**
 * The extensions of the protocol between agent and executor since its first release. Both can be of different versions,
 * because after an upgrade, a running agent starts executors of the installed version.
 *
 * Each side lists its capabilities in its first message. Both then use the common ones. A capability is never removed,
 * and never changes its meaning.
 */
const capabilities: Readonly<Record<'heard' | 'counts' | 'busy' | 'escaped-keys', string>> = {
  heard: 'The executor answers an abort with `heard` if the task has not ended at once.',
  counts:
    'The agent asks with `count` what libraries have counted in the executor, which answers with `counted` when it likes.',
  busy: 'An executor with several jobs says `busy` from time to time while their code takes steps, even within one turn.',
  'escaped-keys': 'The agent accepts packed values with escaped keys. An earlier one would kill the executor for them.',
};

export type Capability = keyof typeof capabilities;

/** The capabilities of this version. */
export const announced: readonly string[] = Object.keys(capabilities);
