// Simulates an operator or observer that tries to kill a job, for the fault `operate`.
import type { OperatingRole } from '@muster/coordinator';
import { operate } from '@muster/coordinator';
import type { Machine } from '../simulation/machine.ts';
import { SimProcess } from '../simulation/sim-process.ts';
import type { Surroundings } from './sim-node.ts';

/** Timeout of an answer in ms. */
const timeout = 3_000;

export interface SimOperatorOptions {
  readonly machine: Machine;
  readonly role: OperatingRole;
  /** The node that it observes. */
  readonly address: string;
  /** Selects one of the visible jobs to kill. */
  readonly which: number;
  /** Whether no more jobs may be killed there. */
  readonly over: () => boolean;
}

/** An operator that lists the jobs of a node and kills one. If it is only an observer, the kill must be refused. */
export async function killAsOperator(
  { loop, entropy, network, constants, secret, history }: Surroundings,
  { machine, role, address, which, over }: SimOperatorOptions,
): Promise<void> {
  const note = history.observer(machine.name);
  const process = new SimProcess(loop, machine, `${machine.name}/${role}`);
  const { clock } = process;
  const seams = { clock, entropy, transport: network.transport(process) };
  const told = (how: string, refs: readonly string[]): void => note('operator-told', { role, how, refs });
  let refs: readonly string[] = [];
  try {
    const operator = operate({ nodes: [address], secret, role, timeout, constants, seams });
    const { answers } = await operator.jobs();
    const all = answers.flatMap(({ value }) => value.jobs);
    const job = all[which % Math.max(1, all.length)];
    if (job !== undefined && !over()) {
      refs = [job.ref];
      const { failures } = await operator.kill({ refs, why: 'somebody wants it' });
      told(failures[0]?.error.code ?? 'killed', refs);
    }
    await operator.close();
  } catch (error) {
    told(String((error as { code?: unknown }).code ?? error), refs);
  }
  process.clock.soon(() => process.kill());
}
