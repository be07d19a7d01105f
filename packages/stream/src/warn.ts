/* oxlint-disable no-restricted-globals -- this shell tells whoever runs the process */

/** Node prints it to stderr, or passes it to listeners of `warning`. */
export function warn(text: string): void {
  process.emitWarning(text, 'MusterStreamWarning');
}
