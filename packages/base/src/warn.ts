/** Reports what no caller waits for. Node prints it to stderr, or passes it to listeners of `warning`, who see `kind` as its name or code. */
export function warn(text: string, kind: `Muster${string}` | { readonly code: string } = 'MusterWarning'): void {
  // oxlint-disable-next-line no-restricted-globals -- warnings go to whoever runs the process
  process.emitWarning(text, kind as string); // Node takes either, in two overloads.
}
