// Prints what decides the result of unit tests beside their files. nx runs them again when that has changed.
import { readdirSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';

function attempt(look) {
  try {
    return look();
  } catch {
    return [];
  }
}

/** The size tells one version of a program from another. */
function programsIn(folder) {
  const described = (name) => attempt(() => [[name, statSync(join(folder, name)).size]]);
  return attempt(() => readdirSync(folder)).flatMap(described);
}

const variables = Object.entries(process.env).filter(([name]) => /^(CI$|TEST_ROUNDS$|MUSTER_)|_SEED$/.test(name));
// Tests are skipped while their server is missing. npm adds folders of its own, which depend on how it was called.
const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => !folder.includes('node_modules'));
// Tests look for PostgreSQL and PgBouncer where Debian puts them.
const postgres = attempt(() => readdirSync('/usr/lib/postgresql')).map(
  (version) => `/usr/lib/postgresql/${version}/bin`,
);
// Of two programs with one name, the first is found.
const programs = new Map(folders.toReversed().flatMap(programsIn));
const lines = [
  process.version,
  ...variables.map((pair) => pair.join('=')),
  ...programs,
  ...['/usr/sbin', ...postgres].flatMap(programsIn),
];
console.log(lines.map(String).toSorted().join('\n'));
