// Merges the shards' descriptions of a table's files, as if the files were all in one folder.
import { doubtAbout, unrelatedFileError } from './file-advice.ts';
import { byColumn, commonNotation, culpritOf, isText, spelledType } from './file-cells.ts';
import { unrelatedAmong } from './file-dialects.ts';
import type { ReaderOptions } from './file-options.ts';
import type { Cells, Restriction, ShardId, TableFacts } from './messages.ts';
import type { Table } from './schema.ts';
import { folded } from './tree.ts';

type Facts = readonly (readonly [ShardId, TableFacts])[];

/**
 * Collects the cell statistics of all shards by column. For shared files one shard is enough, since all report the
 * same.
 */
const cellsOf = (shards: Facts): Map<string, Cells[]> =>
  byColumn(
    (shards[0]?.[1].sharedFiles ? shards.slice(0, 1) : shards).flatMap(([, { reading }]) => reading?.cells ?? []),
  );

/** Gives each shard's columns the types that the cells of all shards show. */
export function withCommonTypes(table: string, shards: Facts, given: ReaderOptions | undefined): Facts {
  const filled = shards.filter(([, { reading }]) => reading?.cells?.length);
  // A node of version 0.6 tells only the types that it has guessed.
  const areAllKnown = shards.every(([, { reading, columns }]) => reading?.cells ?? columns.length === 0);
  if (given === undefined || !areAllKnown || shards[0]?.[1].sharedFiles) return shards;
  const headers = filled.map(([shard, { reading }]) => ({ shard, names: [...byColumn(reading?.cells ?? []).keys()] }));
  const unrelated = filled[0]?.[1].reading?.kind === 'csv' && !given['union_by_name'] && unrelatedAmong(headers);
  if (unrelated) throw unrelatedFileError(table, `Shard ${unrelated.shard}`, unrelated.names);
  const cells = cellsOf(shards);
  const typeOf = (name: string): string | undefined => {
    const column = cells.get(folded(name)) ?? [];
    return column.some(({ type }) => type) ? undefined : spelledType(column);
  };
  return shards.map(([shard, facts]) => [
    shard,
    { ...facts, columns: facts.columns.map(({ name, type }) => ({ name, type: typeOf(name) ?? type })) },
  ]);
}

/** Returns restrictions for the columns that are text although they hold numbers or times. */
export function restrictionsOfFiles({ name: table, columns }: Table, shards: Facts): Restriction[] {
  const cells = cellsOf(shards);
  const kind = shards.find(([, { reading }]) => reading?.cells)?.[1].reading?.kind ?? 'csv';
  return columns.flatMap(({ name, type }) => {
    const own = cells.get(folded(name)) ?? [];
    const culprit = isText(type) ? culpritOf(own) : undefined;
    // A column of the type JSON has numbers beside strings, and DuckDB compares those in its own way.
    const notation = type === 'VARCHAR' ? commonNotation(own) : commonNotation(own) && 'plain';
    return culprit ? { column: name, kind: 'unclear', has: doubtAbout(table, kind, culprit), notation } : [];
  });
}
