import { readFileSync } from 'node:fs';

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
