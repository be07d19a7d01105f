// Finds the file and line of a syntax error in the jobs module, for the message that an executor reports.

/** The position that Node prints above a syntax error: `file:///jobs.mjs:3`, followed by that line. */
const positionPattern = /^(\S.*:\d+)\r?\n/;

/** Timeout for the second Node process in ms. */
const timeoutMs = 5_000;

/**
 * Adds file and line to a syntax error, even in an imported module. For ES modules, Node prints them only when the
 * error ends the process. So another Node process loads the module without running it.
 */
export async function withPosition(error: unknown, jobs: string): Promise<unknown> {
  if (!(error instanceof SyntaxError)) return error;
  const { message, stack = '' } = error;
  const printed = positionPattern.test(stack) ? stack : await outputOf(jobs);
  const [, where] = positionPattern.exec(printed) ?? [];
  // A syntax error that running code threw is not found this way.
  if (where === undefined || !printed.includes(message)) return error;
  const told = new SyntaxError(`${message} (${where})`);
  told.stack = printed;
  return told;
}

/** The output of a Node process that fails to load the module. */
async function outputOf(jobs: string): Promise<string> {
  // Loaded only when needed, because it would slow down each start.
  const { execFile } = await import('node:child_process');
  // Node parses all modules before it runs them, and the missing export prevents that.
  const source = `import ${JSON.stringify(jobs)}; import { none } from 'data:text/javascript,';`;
  const args = [...process.execArgv, '--input-type=module', '--eval', source];
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      args,
      { timeout: timeoutMs, killSignal: 'SIGKILL', windowsHide: true },
      (_error, _out, printed) => resolve(printed),
    );
  });
}
