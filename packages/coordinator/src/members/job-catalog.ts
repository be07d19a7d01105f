import type { JobTraits } from '@muster/rexi';

const declared = ['stream', 'idempotent', 'resumable', 'ranged', 'writes'] as const;
type Declared = (typeof declared)[number];

/** The number of nodes that have a job, and of those that declare each property. */
type Counts = { nodes: number } & Partial<Record<Declared, number>>;

/**
 * Indexes what the nodes declare about each job. It is updated with each change, so that requests can read it quickly in a
 * cluster of any size.
 */
export class JobCatalog {
  readonly #jobs: Map<string, Counts> = new Map();

  /** A node has announced other jobs. */
  changed(before: Iterable<JobTraits>, after: Iterable<JobTraits>): void {
    for (const job of before) this.#count(job, -1);
    for (const job of after) this.#count(job, 1);
  }

  /** Whether a node has the job. */
  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  get names(): Iterable<string> {
    return this.#jobs.keys();
  }

  /** Whether the job is a generator. Undefined: unknown, or nodes differ. Then the node decides. */
  isStream(job: string): boolean | undefined {
    const { nodes = 0, stream = 0 } = this.#jobs.get(job) ?? {};
    return nodes === 0 || (stream > 0 && stream < nodes) ? undefined : stream > 0;
  }

  /** Whether all nodes that have the job declare this property. False if no node has the job. */
  declares(job: string, what: Declared): boolean {
    const counts = this.#jobs.get(job);
    return counts !== undefined && counts[what] === counts.nodes;
  }

  /** Whether any node says that the job changes its shard. */
  writes(job: string): boolean {
    return (this.#jobs.get(job)?.writes ?? 0) > 0;
  }

  #count(job: JobTraits & { readonly writes?: boolean }, by: 1 | -1): void {
    const counts = this.#jobs.get(job.name) ?? { nodes: 0 };
    counts.nodes += by;
    for (const what of declared) if (job[what]) counts[what] = (counts[what] ?? 0) + by;
    if (counts.nodes === 0) this.#jobs.delete(job.name);
    else this.#jobs.set(job.name, counts);
  }
}
