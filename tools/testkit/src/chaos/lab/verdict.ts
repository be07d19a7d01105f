// The chaos lab's check of clean-up: polls for orphaned processes, objects and temporary files until a deadline.
import { workHandler } from '@muster/rexi';
import { setTimeout as pause } from 'node:timers/promises';
import { ChaosError } from '../chaos-error.ts';
import { now } from '../process/child.ts';
import { changedAt } from '../process/machine.ts';
import { endOf, lossOfCaller, lossOfJob } from './callers.ts';
import { temporaryFiles } from './leftovers.ts';
import type { Orphan, Scene } from './orphans.ts';
import { describeOrphan, orphansIn } from './orphans.ts';

/** The processes and resources that no living caller wants. */
interface Findings {
  readonly processes: readonly Orphan[];
  readonly objects: readonly { readonly node: string; readonly key: string; readonly since?: number | undefined }[];
  readonly files: readonly string[];
  /** The checks that the lab could not make, in one sentence each. */
  readonly unseen: readonly string[];
}

/** The result of a lab's check for orphans and leftovers. */
export interface Verdict extends Findings {
  readonly passed: boolean;
  /** Time from the latest event that ended work until the last poll. */
  readonly ms: number;
}

/** The times of files lag behind the clock by up to this many ms. */
const fileLagMs = 20;

/** Time for a killed process to close its connections, in ms. */
const dyingMs = 1_000;

/** Looks for processes, for the objects of dead coordinators, and for files in the folder `temporary` that are not `kept`. */
export async function findingsIn(
  scene: Scene,
  temporary: string,
  blind: readonly string[],
  kept: ReadonlySet<string>,
): Promise<Findings> {
  const nodes = scene.nodes.filter((node) => endOf(node) === undefined);
  const unseen = [...blind];
  const objects = await Promise.all(
    nodes.map(async (node) => {
      const held = await node.objects();
      if (held === undefined) unseen.push(`The node ${node.id} has not listed its objects.`);
      return (held ?? []).flatMap(({ key, coordinator }) => {
        const loss = lossOfCaller(scene, node, coordinator);
        return loss === undefined ? [] : { node: node.id, key, since: loss.since };
      });
    }),
  );
  // A file's writer is unknown, so a file counts only if it is older than every job and service that may need it.
  const wanted = nodes.flatMap((node) => node.running.filter((job) => lossOfJob(scene, node, job) === undefined));
  const needed = Math.min(
    ...wanted.flatMap(({ at, job }) => (String(job).endsWith(`.${workHandler}`) ? [] : at)),
    ...scene.services.flatMap((service) => (endOf(service) === undefined ? service.begun : [])),
  );
  const files = temporaryFiles(temporary).filter(
    (path) => !kept.has(path) && (changedAt(path) ?? Infinity) < needed - fileLagMs,
  );
  return { processes: orphansIn(scene), objects: objects.flat(), files, unseen };
}

/**
 * Polls until nothing is found, or something is `within` ms older than the event after which nobody wanted it. If the lab has not
 * seen that event, the time counts from the first poll that finds the thing. `blow`: the time of the latest fault.
 */
export async function waitForVerdict(
  scene: Scene,
  look: () => Promise<Findings>,
  within: number,
  blow: number,
): Promise<Verdict> {
  if (!(within >= 0))
    throw new ChaosError(`"within" must be a non-negative number of milliseconds; got ${String(within)}.`);
  // The test may just have sent a signal to a service, which the lab only sees when its connections close.
  const settled = now() + Math.min(within, dyingMs);
  do await pause(5);
  while (now() < settled && !scene.idle && servesService(scene));
  const events = new Map<number | string, number>();
  for (let latest = blow; ;) {
    // A process that is found at the end of a search may have existed since its start.
    const looked = now();
    const found = await look();
    const left = [
      ...found.processes.map(({ pid, since }) => [pid, since] as const),
      ...found.objects.map(({ key, since }) => [key, since] as const),
      ...found.files.map((path) => [path, undefined] as const),
    ];
    for (const [name, since] of left) {
      if (events.has(name)) continue;
      events.set(name, since ?? looked);
      latest = Math.max(latest, since ?? latest);
    }
    const passed = left.length === 0;
    if (passed || left.some(([name]) => looked > (events.get(name) ?? looked) + within))
      return { ...found, passed, ms: Math.max(0, looked - latest) };
    await pause(Math.min(50, 5 + 2 * (now() - looked)));
  }
}

function servesService(scene: Scene): boolean {
  const losses = scene.nodes.flatMap((node) =>
    (endOf(node) === undefined ? node.running : []).map((job) => lossOfJob({ ...scene, idle: true }, node, job)),
  );
  return losses.some((loss) => loss?.why === 'its request is gone');
}

/** One line for each thing that is left. */
export function findingsOf({ processes, objects, files }: Verdict): string[] {
  return [
    ...processes.map(describeOrphan),
    ...objects.map(({ node, key }) => `object ${key} on ${node}: its coordinator is gone`),
    ...files.map((path) => `temporary file ${path}`),
  ];
}
