// Removes the files whose source is gone, which the compiler keeps: they would be packed, and a program could still start them. The build of a
// package that is not bundled calls this in the package's directory, behind the compiler.
import { existsSync, readdirSync, rmSync } from 'node:fs';

for (const file of readdirSync('dist', { recursive: true, encoding: 'utf8' })) {
  const [, module] = /^(.+)\.(?:js|js\.map|d\.ts)$/.exec(file) ?? [];
  if (module !== undefined && !existsSync(`src/${module}.ts`)) rmSync(`dist/${file}`);
}
