// Divides the modules into chunks by the stages of entries.mjs that need them.
import { buildCheck, sourceOf, stages } from './entries.mjs';

/** A file costs a process that starts about as much as this many bytes of code that it does not need. */
const minBytes = 6_000;

/** For each file, the stages that load it. */
function stagesByFile(files) {
  const found = new Map();
  for (const [stage, sources] of Object.entries(stages)) {
    const needed = new Set([buildCheck, ...sources].map((source) => fileOf(source, files)));
    // Grows during the loop.
    for (const file of needed) for (const other of importsOf(file, files)) needed.add(other);
    for (const file of needed) found.set(file, [...(found.get(file) ?? []), stage]);
  }
  return found;
}

function fileOf(source, files) {
  const file = [...files.values()].find(({ facadeModuleId: id }) => id !== null && sourceOf(id) === source);
  if (file === undefined) throw new Error(`entries.mjs names ${source}, which nothing imports. Has it moved?`);
  return file;
}

const importsOf = (file, files) => file.imports.flatMap((name) => files.get(name) ?? []);
const includesAll = (all, some) => some.every((stage) => all.includes(stage));

/** Gives the files of each small chunk to a chunk of further stages, if those load all that the files import. */
function joinSmallChunks(stagesOf, files) {
  const sets = new Map(Array.from(stagesOf.values(), (names) => [names.join(), names]));
  const byCount = [...sets.values()].toSorted((a, b) => a.length - b.length);
  for (const names of byCount.toReversed()) {
    const members = [...stagesOf.keys()].filter((file) => stagesOf.get(file).join() === names.join());
    if (members.reduce((sum, { code }) => sum + code.length, 0) >= minBytes) continue;
    const needed = members.flatMap((file) => importsOf(file, files)).filter((file) => !members.includes(file));
    const wider = byCount.find(
      (other) =>
        other.length > names.length &&
        includesAll(other, names) &&
        needed.every((file) => includesAll(stagesOf.get(file), other)) &&
        [...stagesOf.values()].some((each) => each.join() === other.join()),
    );
    if (wider !== undefined) for (const file of members) stagesOf.set(file, wider);
  }
}

/** The name of the chunk of each module that has one. `output` has one file for each module, and so shows what each really imports. */
export function chunksByModule(output) {
  const files = new Map(output.map((file) => [file.fileName, file]));
  const stagesOf = stagesByFile(files);
  joinSmallChunks(stagesOf, files);
  // A program, or a module that is only imported late, may act when it is loaded. It keeps a file of its own.
  const imported = new Set(output.flatMap(({ imports }) => imports));
  // Nobody needs all optional code, so the bundler divides that by its importers.
  const shared = [...stagesOf].filter(([file, names]) => imported.has(file.fileName) && names.join() !== 'optional');
  return new Map(shared.flatMap(([file, names]) => file.moduleIds.map((id) => [id, names.join('-')])));
}
