// Decides by their names which files of a folder belong to its table.
import { basename } from 'node:path';
import { type FileKind, kindOf } from './file-options.ts';

/** Documents, pictures, programs, Excel's locks, and what a writer has not finished. */
const noTable =
  /^~\$|^(readme|licen[cs]e|notice|changelog)(\.(txt|rst))?$|\.(md|pdf|docx?|html?|png|jpe?g|gif|svg|[cm]?[jt]s|py|sh|sql|ya?ml|toml|ini|crc|md5|sha\d*|lock|tmp|temp|part|partial|crdownload|inprogress)$/i;

/** Files that may hold rows, but that DuckDB's readers cannot open. */
const unreadable = /\.(xlsx?|ods|orc|avro|arrow|feather|zip|bz2|xz|lz4|7z|tar|tgz|tar\.gz)$/i;

const backupEnding = /(~|\.(bak|backup|old|orig|save)\d*)(\.gz|\.zst)?$/i;
const copyMark = /( \(\d+\)|[ ._-]+(copy|bak|backup|old|orig)( ?\(?\d+\)?)?)(?=\.[a-z.]+$)|(?<=^|[\\/])copy of /i;

export interface Folder {
  readonly kind: FileKind | undefined;
  readonly members: readonly string[];
  /** Files whose names do not show their format. They count if they have the columns of the table. */
  readonly candidates: readonly string[];
  /** Why the folder cannot be read. */
  readonly refusal: string | undefined;
}

/** `format`: the user has chosen it, so files of other formats are not meant. */
export function sortOut(paths: readonly string[], format: FileKind | undefined): Folder {
  const files = paths.filter((path) => !noTable.test(basename(path)));
  const known = files.filter((path) => kindOf(path) !== undefined && !/\.txt\b/i.test(basename(path)));
  // Beside other files, a document of JSON is often what their writer has noted about them.
  const tabular = known.filter((path) => !/\.json$/i.test(path));
  const kind = format ?? kindOf(tabular[0] ?? known[0] ?? '');
  const members = known.filter((path) => kindOf(path) === kind);
  const foreign = [
    ...tabular.filter((path) => kindOf(path) !== kind),
    ...files.filter((path) => unreadable.test(path)),
  ];
  const excluded = new Set([...members, ...foreign]);
  const candidates = files.filter((path) => !excluded.has(path) && !(format && kindOf(path) === 'json'));
  const backup = backupAmong([...members, ...candidates]);
  const mix = format === undefined && foreign[0] !== undefined ? mixOf(foreign[0], kind) : undefined;
  return { kind, members, candidates, refusal: backup ?? mix };
}

export const mixOf = (odd: string, usual: FileKind | undefined): string =>
  `has ${odd}${usual ? ` beside ${usual} files` : ''}, and reads only one of CSV, JSON and Parquet, since rows might count twice. Move that file, or choose one with { path, format: 'csv' }`;

function backupAmong(paths: readonly string[]): string | undefined {
  const all = new Set(paths);
  for (const path of paths) {
    const originals = [path.replace(copyMark, ''), path.replace(/\.(gz|zst)$/i, '')];
    const isBackup = backupEnding.test(path) && kindOf(path.replace(backupEnding, '')) !== undefined;
    if (isBackup || originals.some((original) => original !== path && all.has(original)))
      return `has ${path}, which looks like a backup, so its rows might count twice. Move it away. If its rows belong to the table, rename it`;
  }
  return undefined;
}

/** The folders in which table formats keep their logs. */
export const logFolders: readonly string[] = ['_delta_log', '.hoodie', '_spark_metadata', 'metadata'];

/** A file of such a log. Iceberg's folder has an ordinary name. */
export const isOfLog = (path: string): boolean =>
  /[\\/](_delta_log|\.hoodie|_spark_metadata)[\\/]|[\\/]metadata[\\/][^\\/]*\.metadata\.json$/.test(path);
