/* oxlint-disable no-restricted-globals -- a message names the version of Node */
// Turns errors from importing a jobs module into advice, for bundler aliases and for TypeScript that Node cannot run.
import { existsSync, readFileSync } from 'node:fs';

const typeScript = /\.(?:[cm]?ts|tsx)$/;
const unresolved = /^(?:Cannot find (?:package|module)|Package import specifier) ['"]([^'"]+)/;

/** An error that says what to do about an import that only a bundler resolves. Undefined: `error` has another cause. */
export function aliasAdvice(error: unknown, tsconfig: string | undefined): Error | undefined {
  if (!(error instanceof Error)) return undefined;
  const [, name] = unresolved.exec(error.message) ?? [];
  if (name === undefined || !isAlias(name, tsconfig)) return undefined;
  const text = `Node cannot resolve the alias "${name}". Import the file by a relative path, or add the plugin muster/vite, muster/nitro or muster/next to your framework. With tsx installed, the paths of tsconfig.json work too. Node says: ${error.message}`;
  return new Error(text, { cause: error });
}

/** No package has a name such as `$lib` or `@/lib`. Others may be among the `paths`. */
function isAlias(name: string, tsconfig: string | undefined): boolean {
  const paths = tsconfig === undefined ? [] : [...readFileSync(tsconfig, 'utf8').matchAll(/"([^"*]+)\*"\s*:/g)];
  return /^([~$#]|@@?\/)/.test(name) || paths.some(([, head = '']) => `${name}/`.startsWith(head));
}

/** Node only removes types. It knows no `enum`, and finds `a.ts` under no other name. Undefined: `error` has another cause. */
export function typeScriptAdvice(error: unknown, url: string, stripsTypes: boolean): Error | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, url: missing = '' } = error as { readonly code?: unknown; readonly url?: string };
  const isNamedOtherwise = (): boolean =>
    missing.startsWith('file:') &&
    [missing.replace(/js$/, 'ts'), `${missing}.ts`, `${missing}/index.ts`].some((one) => existsSync(new URL(one)));
  const isOfTypeScript =
    (code === 'ERR_UNKNOWN_FILE_EXTENSION' && typeScript.test(error.message)) ||
    code === 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX';
  const needsTsx = typeScript.test(url)
    ? isOfTypeScript || isNamedOtherwise() || (error instanceof SyntaxError && !stripsTypes)
    : false;
  if (!needsTsx && !isOfTypeScript) return undefined;
  const also = needsTsx ? '' : ', and make the module itself a .ts file';
  const text = `Node ${process.versions.node} cannot run this TypeScript by itself; run "npm install -D tsx" in your project${also}. Node says: ${error.message}`;
  return new Error(text, { cause: error });
}
