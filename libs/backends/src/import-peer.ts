/** Imports the optional client library of a backend, and says what to install if it is missing. */
import { ClusterError } from '@muster/base';

/** The error codes for a missing module in Node, webpack and Yarn. */
const missing: ReadonlySet<string> = new Set(['ERR_MODULE_NOT_FOUND', 'MODULE_NOT_FOUND']);

/**
 * Imports an optional client library, which only the users of one connector or log install. `user` is named in the error:
 * `redis connector`.
 * @throws ClusterError `bad_options` with what to install, if it is missing.
 */
export async function importPeer<T>(user: string, name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    if (!missing.has(code) || !isAbout(name, message)) throw cause;
    const sentence = `The ${user} needs the package ${name}: npm install ${name}. Then start this process again.`;
    throw new ClusterError('bad_options', sentence, { cause });
  }
}

/**
 * Whether the library itself is missing. Its name may also occur in that of a missing dependency, such as `pg-types`,
 * and in the paths of the importing files.
 */
function isAbout(name: string, message: string): boolean {
  const [lacking = ''] = message.split(/\n| imported from /);
  return new RegExp(String.raw`(?<![\w-])${name}(?![\w-])`).test(lacking);
}
