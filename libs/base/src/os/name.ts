/* oxlint-disable no-restricted-globals, no-restricted-properties -- the one place that asks which system this is */

/** The systems whose differences Muster knows. Other Unix systems are treated like macOS. */
export type SystemName = 'linux' | 'macos' | 'windows';

export const name: SystemName =
  process.platform === 'linux' ? 'linux' : process.platform === 'win32' ? 'windows' : 'macos';
