// Gives a workflow step the source of the jobs module as this process loaded it, so that it can find the code it uses.

import { readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isAbsolute, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { edge, hasChanged, readImprint } from './imprint.ts';
import { useCopies } from './load.ts';

/** The files of a jobs module as this process has loaded them, whatever is on the disk now. All names of files are paths. */
export interface LoadedFiles {
  readonly entry: string;
  /** @throws Error if the file cannot be read as it was */
  read(path: string): string;
  /** The file that `from` gets by importing or requiring a name. Undefined: it is no file. */
  resolve(from: string, name: string, isRequired: boolean): string | undefined;
  /** Makes later imports load the version that `read` has returned, even if the file has changed since. */
  hold(): Promise<void>;
}

/** `jobs`: the URL of the module. `dir`: the directory of its imprint. `since`: in ms since 1970, before this process loaded anything. */
export function loadedFiles(jobs: string, dir: string, since: number): LoadedFiles {
  const imprint = readImprint(dir);
  const asked = new Set<string>();
  return {
    async hold() {
      if (imprint !== undefined && [...asked].some((path) => hasChanged(imprint, dir, path)))
        await useCopies(imprint, dir);
    },
    entry: fileURLToPath(imprint?.entry ?? import.meta.resolve(jobs)),
    read(path) {
      asked.add(path);
      const copy = imprint?.copies[path];
      if (copy !== undefined) return readFileSync(join(dir, copy), 'utf8');
      const text = readFileSync(path, 'utf8');
      if (statSync(path).ctimeMs >= since) throw new Error(`${path} has changed since it was loaded; reload the node.`);
      return text;
    },
    resolve(from, name, isRequired) {
      try {
        if (isRequired) {
          const path = imprint?.requires[edge(from, name)] ?? createRequire(from).resolve(name);
          return path === name && !isAbsolute(path) ? undefined : path;
        }
        const url = imprint?.imports[edge(from, name)] ?? import.meta.resolve(name, pathToFileURL(from).href);
        return fileURLToPath(url);
      } catch {
        return undefined;
      }
    },
  };
}
