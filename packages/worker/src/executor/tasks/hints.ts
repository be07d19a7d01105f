import { killedProgramHint } from './killed-program.ts';

/** Maximum depth to which `cause` is followed. */
const maxCauses = 4;

/**
 * Adds a hint about the likely cause to the message of a job's error. The error is changed in place, and is otherwise
 * what the job has thrown.
 */
export function addHint(error: unknown): void {
  try {
    let cause = error;
    for (let step = 0; cause instanceof Error && step < maxCauses; step += 1) {
      const hint = killedProgramHint(cause);
      if (hint !== undefined) return append(cause, hint);
      cause = cause.cause;
    }
  } catch {
    // It cannot be read or changed, and goes as it is.
  }
}

function append(error: Error, hint: string): void {
  const { message, stack } = error;
  // A module may keep an error, and throw it for each job.
  if (message.endsWith(hint)) return;
  error.message = message + hint;
  // Printing an error shows its stack.
  if (stack?.includes(message)) error.stack = stack.replace(message, () => message + hint);
}
