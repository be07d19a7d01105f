// What the plugin for Vite does for SvelteKit, whose adapter makes the final output, and whose modules jobs may import.
import { badOptions } from '@muster/base';
import { join, resolve } from 'node:path';
import { manifestOf } from 'muster/internal';
import type { Project } from 'muster/internal';
import { ship } from './ship.ts';

/** The configuration of SvelteKit. */
export interface Kit {
  readonly adapter?: { readonly name: string; adapt: (builder: Builder) => Promise<void> };
  readonly files?: { readonly src?: string };
  readonly paths?: { readonly base?: string };
}

interface Builder {
  writeClient(folder: string): unknown;
}

export interface KitPlugin {
  readonly name: string;
  /** SvelteKit 2 has its configuration under `kit`. */
  readonly api?: { readonly options?: Kit & { readonly kit?: Kit } };
}

export function kitIn(plugins: readonly KitPlugin[]): Kit | undefined {
  const options = plugins.map(({ api }) => api?.options).find((one) => one?.kit ?? (one?.files && 'adapter' in one));
  return options?.kit ?? options;
}

/** Makes `adapter-node` ship the jobs. Only the adapter knows its output folder, in whose `client` it puts the assets. */
export function shipAfterAdapter({ adapter, paths }: Kit, root: string): void {
  if (adapter?.name !== '@sveltejs/adapter-node') return;
  const { adapt } = adapter;
  adapter.adapt = async (builder) => {
    if (!('muster' in { ...manifestOf(root).dependencies }))
      throw badOptions('adapter-node would bundle Muster. In package.json, move "muster" to "dependencies".');
    let output = 'build';
    const writeClient = (folder: string): unknown => {
      output = folder.slice(0, -`/client${paths?.base ?? ''}`.length);
      return builder.writeClient(folder);
    };
    await adapt({ ...builder, writeClient });
    await ship(root, resolve(output), ['index.js', 'handler.js']);
  };
}

/** Stand-ins for the modules that give the server its environment. */
export function kitModules(kit: Kit | undefined, root: string): Project['modules'] {
  const declarations = join(resolve(root, kit?.files?.src ?? 'src'), 'env');
  return {
    '$env/dynamic/private': 'export const env = process.env;',
    '@sveltejs/kit/env': 'export const defineEnvVars = (variables) => variables;',
    // CommonJS can have any names. A variable is checked when it is read, since the server may lack those of the build.
    '$app/env/private': `
      for (const [name, { schema }] of Object.entries(require(${JSON.stringify(declarations)}).variables)) {
        const get = () => {
          const text = process.env[name];
          const { value, issues } = schema?.['~standard']?.validate(text) ?? { value: schema ? schema(text) : text };
          if (issues || (!schema && text === undefined))
            throw new Error(\`Set the environment variable \${name}: \${issues?.[0]?.message ?? 'it is missing'}\`);
          return value;
        };
        Object.defineProperty(exports, name, { get, enumerable: true });
      }`,
  };
}
