/** The routine operations that a sweep applies to a deployment. None depends on a step or a load. */
import { defaults } from '@muster/rexi';
import { ChaosError } from '../chaos-error.ts';
import { isAlive, processOf, signalAll } from '../process/machine.ts';
import type { Deployment } from './deployment.ts';

/** Sends SIGTERM, and waits for the end of the service. */
export async function terminate(deployment: Deployment): Promise<void> {
  const { service, lab } = deployment;
  deployment.expectEnd();
  // A shell does not pass the signal on, so it also goes to the processes that have connected.
  const parents = [...service.guardians.map((pid) => processOf(pid)?.parent), ...lab.agents.map(({ pid }) => pid)];
  const pids = service.own.filter((pid) => pid === service.pid || parents.includes(pid));
  const who = pids.map((pid) => `process ${pid}, ${processOf(pid)?.command}`).join('; ');
  lab.timeline.note('coordinator', 'stop', `SIGTERM to ${who}`);
  signalAll(pids, 'SIGTERM');
  const hasEnded = (): boolean => service.ending !== undefined && !pids.some(isAlive);
  if (!(await deployment.happens(hasEnded, deployment.timeout)))
    throw new ChaosError(
      `The service (${who}) still runs ${deployment.timeout} ms after SIGTERM. A client's keep-alive connection may hold its server open; cluster.shutdown({ server }) closes those.`,
    );
  const { code, signal } = await service.ended;
  if (!deployment.isScript && code !== 0 && code !== 143 && signal !== 'SIGTERM')
    throw new ChaosError(`After SIGTERM, the service (${who}) has ended with ${signal ?? `exit code ${code}`}.`);
}

export async function reload({ lab, listed }: Deployment): Promise<void> {
  await Promise.all(listed.map((id) => lab.reload(id)));
}

export async function rollingRestart(deployment: Deployment): Promise<void> {
  if (deployment.isInside) return rollingDeployment(deployment);
  for (const id of deployment.listed) {
    await drain(deployment, id);
    await deployment.lab.restartAgent(id);
    await deployment.untilConnected();
  }
}

async function rollingDeployment(deployment: Deployment): Promise<void> {
  for (const copy of deployment.copies) {
    deployment.service = copy;
    await terminate(deployment);
    await deployment.startService();
  }
}

export async function removeNode(deployment: Deployment, id: string): Promise<void> {
  deployment.list(deployment.listed.filter((other) => other !== id));
  await drain(deployment, id);
}

/** Adds a new node, or one that was removed, with its data. */
export async function addNode(deployment: Deployment, id: string = `n${deployment.lab.nodes.size + 1}`): Promise<void> {
  const { lab, traffic } = deployment;
  if (lab.nodes.has(id)) await lab.restartAgent(id);
  else {
    await lab.addNode(id);
    traffic.watch(id, lab.proxy(id));
  }
  deployment.list([...deployment.listed, id]);
  await deployment.untilConnected();
}

async function drain(deployment: Deployment, id: string): Promise<void> {
  const { lab, timeout } = deployment;
  lab.drain(id);
  await deployment.until(`node ${id} has drained`, () => lab.node(id).ending !== undefined, defaults.drain + timeout);
}
