/** Writes lines to standard error. If its reader goes away, they are lost, but the node continues. */
export function toErrorStream(): (line: string) => void {
  if (!process.stderr.listeners('error').includes(ignoreError)) process.stderr.on('error', ignoreError);
  return (line) => void process.stderr.write(`${line}\n`);
}

const ignoreError = (): void => undefined;
