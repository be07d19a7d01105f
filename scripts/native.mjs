// Compiles the C sources of worker nodes for the processors that Node runs on under Linux and Windows, each into a module beside it.
// Needs gcc, and Debian's packages gcc-aarch64-linux-gnu and gcc-mingw-w64-x86-64-win32.
// Run it after a change of one of them.
// With --check it writes nothing, and fails if a module is not what the sources give with Debian 12's compilers.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const src = join(import.meta.dirname, '../packages/worker/src/native');
const linux = { x64: ['gcc', '-fcf-protection=none'], arm64: ['aarch64-linux-gnu-gcc'] };
const common = [
  ...['-Os', '-Wall', '-Wextra', '-Werror', '-ffreestanding', '-fno-stack-protector'],
  ...['-fno-asynchronous-unwind-tables', '-nostdlib', '-s'],
];
const elf = '-Wl,--build-id=none,-z,noseparate-code,-z,noexecstack';
const sources = [
  { files: ['init.c'], name: 'programs', flags: [elf, '-fno-pie', '-static', '-no-pie', '-n'] },
  {
    files: ['addon.c', 'watchdog.c'],
    name: 'addons',
    // Only functions that every C library has. With `now`, a missing one fails the loading, and not the first call.
    flags: [elf, '-std=gnu11', '-U_FORTIFY_SOURCE', '-fPIC', '-shared', '-Wl,-z,now,-z,norelro'],
  },
  {
    files: ['job-objects.c'],
    name: 'jobObjects',
    module: 'job-objects',
    compilers: { x64: ['x86_64-w64-mingw32-gcc'] },
    // The linker would put the time into the file, and derive its address from the path.
    flags: ['-std=gnu11', '-shared', '-Wl,--entry=attach,--no-insert-timestamp,--image-base=0x180000000'],
    libraries: ['-lkernel32', '-lntdll'],
  },
];

const built = mkdtempSync(join(tmpdir(), 'muster-native-'));
for (const { files, name, module: base = name, compilers = linux, flags, libraries = [] } of sources) {
  const lines = Object.entries(compilers).map(([processor, [compiler, ...own]]) => {
    const output = join(built, `${base}-${processor}.bin`); // Without an extension, one compiler adds its own.
    const paths = files.map((file) => join(src, file));
    execFileSync(compiler, [...own, ...common, ...flags, '-o', output, ...paths, ...libraries], { stdio: 'inherit' });
    return `  ${processor}: '${readFileSync(output, 'base64')}',`;
  });
  const text = [
    `/** The binaries that scripts/native.mjs has compiled from ${files.join(' and ')}: files in base64, by Node's names of processors. */`,
    '// prettier-ignore',
    `export const ${name}: Readonly<Record<string, string>> = {`,
    ...lines,
    '};',
    '',
  ];
  const module = join(src, `${base}.ts`);
  if (!process.argv.includes('--check')) writeFileSync(module, text.join('\n'));
  else if (readFileSync(module, 'utf8') !== text.join('\n')) {
    console.error(`${module} is not what ${files.join(' and ')} compile to: run node scripts/native.mjs.`);
    process.exitCode = 1;
  }
}
rmSync(built, { recursive: true });
