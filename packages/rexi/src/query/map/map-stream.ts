import { RowReader } from '../../row-reader.ts';
import type { MappingOptions, MapPort, MapStats } from './mapping.ts';
import { Mapping } from './mapping.ts';

/**
 * The results of a map. They can be read once: with `for await`, in batches, or all at once with `await`. No item is taken before that. Leaving the
 * loop closes the source and kills the remaining jobs, whether by `break`, an error, an abort or the end of an `await using` scope.
 */
export class MapStream<Result> extends RowReader<Result> {
  readonly #mapping: Mapping<Result>;
  #all: Promise<Result[]> | undefined;

  /** Made by the cluster handle. */
  constructor(job: string, items: unknown, options: MappingOptions, port: MapPort) {
    const mapping = new Mapping<Result>(job, items, options, port);
    super(mapping);
    this.#mapping = mapping;
  }

  /** Awaiting the map runs all its jobs, and gives their results, like `toArray()`. So does returning it from an async function. */
  // oxlint-disable-next-line unicorn/no-thenable -- otherwise `await map(…)` would run nothing
  then<Done = Result[], Failed = never>(
    onResults?: ((results: Result[]) => Done | PromiseLike<Done>) | null,
    onError?: ((error: unknown) => Failed | PromiseLike<Failed>) | null,
  ): Promise<Done | Failed> {
    this.#all ??= this.toArray();
    return this.#all.then(onResults, onError);
  }

  /** Counters of the map so far. */
  get stats(): MapStats {
    return this.#mapping.stats;
  }

  /** Kills the remaining jobs, and closes the source. */
  override async return(): Promise<IteratorResult<Result, undefined>> {
    const end = await super.return();
    await this.#mapping.closed;
    return end;
  }
}
