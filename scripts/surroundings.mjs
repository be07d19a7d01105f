// Prints what decides the result of unit tests beside their files. nx runs them again when that has changed.
import { readdirSync } from 'node:fs';
import { delimiter } from 'node:path';

function namesIn(folder) {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

const variables = Object.entries(process.env).filter(([name]) => /^(CI$|TEST_ROUNDS$|MUSTER_)|_SEED$/.test(name));
// Tests are skipped while their server is missing. npm adds folders of its own, which depend on how it was called.
const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => !folder.includes('node_modules'));
const programs = new Set(folders.flatMap(namesIn));
const lines = [process.version, ...variables.map((pair) => pair.join('=')), ...programs];
console.log(lines.map(String).toSorted().join('\n'));
