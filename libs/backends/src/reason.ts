/**
 * Inspects an error and its causes, for all backends: finds its message, and recognizes a full disk or a broken
 * connection.
 */

/** Maximum number of causes to follow, because they can be circular. */
const maxCauses = 8;

/**
 * The message of an error with that of its innermost cause, because libraries hide the system's message behind texts
 * such as "fetch failed".
 */
export function reasonOf(error: unknown): string {
  const said = messageOf(error);
  const inner = messageOf(innermost(error));
  return said === '' || said.includes(inner) ? said || inner : `${said}: ${inner}`;
}

/** The last error in the chain of causes. Of several simultaneous ones, the first. */
export function innermost(error: unknown): unknown {
  let found = error;
  for (let n = 0; n < maxCauses; n += 1) {
    const { cause, errors } = (found ?? {}) as { cause?: unknown; errors?: unknown };
    const next: unknown = cause ?? (Array.isArray(errors) ? errors[0] : undefined);
    if (next === undefined || next === null) break;
    found = next;
  }
  return found;
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as NodeJS.ErrnoException;
  return error.message || (code ?? error.name);
}

/** The disk or quota is full, or the file is too large. Some disks report EIO instead. */
const fullDiskCodes: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG', 'EIO']);
/** Maximum number of causes to check for it. */
const depth = 5;

/** Whether a write failed for lack of space, according to the code of the error or one of its causes. */
export function isFullDisk(error: unknown): boolean {
  let cause = error;
  for (let level = 0; level < depth && cause instanceof Error; level += 1) {
    if (fullDiskCodes.has((cause as NodeJS.ErrnoException).code)) return true;
    cause = cause.cause;
  }
  return false;
}

/** Error codes of the system and of `fetch`. Untrusted certificates and unknown hosts are not among them. */
const connectionCodes: ReadonlySet<unknown> = new Set([
  'EAI_AGAIN',
  'ECONNABORTED',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTCONN',
  'EPIPE',
  'ETIMEDOUT',
  'UND_ERR_BODY_TIMEOUT',
  'UND_ERR_CONNECT_TIMEOUT',
  'UND_ERR_HEADERS_TIMEOUT',
  'UND_ERR_RES_CONTENT_LENGTH_MISMATCH',
  'UND_ERR_SOCKET',
]);

/** Whether the error is a connection failure that another attempt may avoid. */
export function isBrokenConnection(error: unknown): boolean {
  return connectionCodes.has((innermost(error) as NodeJS.ErrnoException).code);
}
