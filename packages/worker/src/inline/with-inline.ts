import type { HoldFacts } from '@muster/rexi';
import type { Executor, Executors, JobEntry, Suspension, ExecutorRequest } from '../contract/executor.ts';
import type { InlineExecutor } from './inline-executor.ts';

/**
 * Runs inline jobs in the agent, and others in executors. After a reload, inline jobs run in executors too, because a
 * process cannot unload a module.
 */
export class WithInline implements Executors {
  readonly request: Executors['request'];
  readonly roomForParents: Executors['roomForParents'];
  readonly #others: Executors;
  readonly #inline: InlineExecutor;
  readonly #outdated: () => void;
  readonly #closed: () => void;
  #reloaded = false;

  /** `outdated` is called at the first reload, and `closed` when the agent has stopped running jobs. */
  constructor(others: Executors, inline: InlineExecutor, outdated: () => void, closed: () => void = () => undefined) {
    this.request = others.request?.bind(others);
    this.roomForParents = others.roomForParents?.bind(others);
    this.#others = others;
    this.#inline = inline;
    inline.jobsRelease = others.jobsRelease;
    this.#outdated = outdated;
    this.#closed = closed;
  }

  get jobs(): ReadonlyMap<string, JobEntry> {
    return this.#others.jobs;
  }

  get jobsRelease(): string | undefined {
    return this.#others.jobsRelease;
  }

  get trouble(): string | undefined {
    return this.#others.trouble;
  }

  get processes(): Executors['processes'] {
    return this.#others.processes;
  }

  get holds(): HoldFacts {
    return this.#inline.holds;
  }

  acquire(request: ExecutorRequest, getSignal?: () => AbortSignal): Executor | Promise<Executor> {
    if (request.kind === 'shared' && request.prefersInline === true && !this.#reloaded) return this.#inline;
    return this.#others.acquire(request, getSignal);
  }

  setRead(executor: Executor, isRead: boolean): void {
    this.#others.setRead?.(executor, isRead);
  }

  release(executor: Executor): void {
    if (executor !== this.#inline) this.#others.release(executor);
  }

  suspend(executor: Executor): Suspension | undefined {
    return executor === this.#inline ? undefined : this.#others.suspend?.(executor);
  }

  offer(executor: Executor, give: () => void): () => void {
    return this.#others.offer?.(executor, give) ?? (() => undefined);
  }

  keep(executor: Executor): void {
    this.#others.keep?.(executor);
  }

  whenReplaced(executor: Executor, move: () => void): () => void {
    return this.#others.whenReplaced?.(executor, move) ?? (() => undefined);
  }

  replace(executor: Executor, why: string): void {
    this.#others.replace?.(executor, why);
  }

  whenClean(executor: Executor, then: () => void): void {
    if (this.#others.whenClean === undefined) then();
    else this.#others.whenClean(executor, then);
  }

  retire(incarnation: string): void {
    this.#others.retire(incarnation);
  }

  async reload(): Promise<void> {
    await this.#others.reload?.();
    if (!this.#reloaded) this.#outdated();
    this.#reloaded = true;
  }

  async close(): Promise<void> {
    await this.#inline.kill('the node is closing');
    this.#inline.close();
    this.#closed();
    await this.#others.close();
  }
}
