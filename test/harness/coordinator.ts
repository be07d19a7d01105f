import { childrenOf, CoordinatorProcess, type RequestState as BasicState } from '@muster/testkit/chaos';
import { fileURLToPath } from 'node:url';
import { until } from './wait.ts';

const main = fileURLToPath(new URL('../fixtures/cluster/coordinator.mjs', import.meta.url));

export interface CoordinatorOptions {
  readonly env: NodeJS.ProcessEnv;
  /** `name` or `name:count`; loads the failpoints of test builds. */
  readonly failpoint?: string;
}

/** What the process says of one request. */
export interface RequestState extends BasicState {
  /** The newest progress, as far as it is told here. */
  readonly progress?: { readonly n: number; readonly done?: boolean };
  /** The message of the newest line of its log. */
  readonly line?: string;
}

/** The test kit's process with another program, which has the commands that only these tests need. */
export class Coordinator extends CoordinatorProcess {
  constructor({ env, failpoint }: CoordinatorOptions) {
    const flags = failpoint === undefined ? [] : ['--conditions=@muster/failpoints'];
    super({ ...env, MUSTER_FAILPOINT: failpoint }, (node) => [node, [...flags, main]]);
  }

  /** Connects; resolves with the incarnation. */
  async connect(options: Record<string, unknown>): Promise<string> {
    return (await this.tell('connect', options)) as string;
  }

  override state(name: string): Promise<RequestState> {
    return super.state(name);
  }

  /** Resolves when the request has ended. */
  over(name: string, ms?: number): Promise<RequestState> {
    return until(`the request ${name} has ended`, async () => this.#overState(name), ms);
  }

  async #overState(name: string): Promise<RequestState | undefined> {
    const state = await this.state(name);
    return state.ended ? state : undefined;
  }

  /** The guardian that it has now. */
  async guardian(): Promise<number> {
    return until('there is a guardian', () => this.guardians[0]);
  }
}

/** Pids of the guardians that a process has started and not lost. */
export function guardiansOf(pid: number): number[] {
  return childrenOf(pid).flatMap((child) => (child.command.includes('guardian/main.js') ? [child.pid] : []));
}
