import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage, packageOf } from '../../scripts/build/manifest.mjs';
import { withoutSlowLoad } from './child.ts';
import { type Lab, withoutSpares } from './lab.ts';
import { root } from './root.ts';

/** Puts what the package depends on beside it. */
export function linkDependencies(folder: string, ...more: string[]): void {
  const { dependencies } = packageOf() as { dependencies: object };
  for (const name of [...Object.keys(dependencies), ...more]) {
    mkdirSync(join(folder, name, '..'), { recursive: true });
    symlinkSync(join(root, 'node_modules', name), join(folder, name));
  }
}

const service = `
    import { connect } from 'muster';
    const [address, secret] = process.argv.slice(2);
    const ask = async () => {
      const cluster = await connect({ nodes: [address], secret });
      console.log(await cluster.call('add', { a: 1, b: 2 }));
      await cluster.close();
    };
    ask().catch((error) => console.log(error.message));`;

/** A project in a lab that gets the package as npm packs it, and nothing but its dependencies. */
export function packedIn(lab: Lab) {
  const project = join(lab.dir, 'project');
  const modules = join(project, 'node_modules');

  /** What a command prints; also when it fails. */
  async function outputOf(command: string, words: readonly string[], cwd = project): Promise<string> {
    // From Node 22 on the compiler keeps its code in the temporary directory, which has to be empty at the end.
    const env = { ...lab.env, NODE_DISABLE_COMPILE_CACHE: '1', NODE_OPTIONS: withoutSpares };
    const run = promisify(execFile)(command, words, { cwd, env });
    const { stdout, stderr } = await run.catch((error: unknown) => error as { stdout: string; stderr: string });
    return withoutSlowLoad(`${stdout}${stderr}`);
  }

  /** Puts what npm would pack into the project. Nothing is downloaded. */
  async function installPackage(): Promise<void> {
    const to = join(modules, 'muster');
    mkdirSync(to, { recursive: true });
    const folder = copyPackage(join(lab.dir, 'package')) as string;
    const packed = await outputOf('npm', [
      'pack',
      '--ignore-scripts',
      '--silent',
      '--pack-destination',
      lab.dir,
      folder,
    ]);
    await outputOf('tar', ['-xzf', join(lab.dir, packed.trim()), '-C', to, '--strip-components=1']);
    linkDependencies(modules, '@types', '@msgpackr-extract', 'node-gyp-build-optional-packages');
    writeFileSync(join(project, 'package.json'), '{ "name": "service" }');
  }

  let address = '';
  /** For bundlers: a service of the project, which prints the sum that a node has worked out. */
  const bundling = {
    source: join(project, 'service.mjs'),
    startNode: async (): Promise<void> => {
      writeFileSync(bundling.source, service);
      ({ address } = await lab.node('bundled'));
    },
    /** Runs the file that `bundle` has made, in a folder that has no packages above it. */
    run: async (bundle: (folder: string) => Promise<string>): Promise<string> => {
      const file = await bundle(mkdtempSync(join(lab.dir, 'bundle-')));
      return outputOf(process.execPath, [file, address, lab.secret]);
    },
  };

  return { project, modules, installPackage, outputOf, bundling };
}
