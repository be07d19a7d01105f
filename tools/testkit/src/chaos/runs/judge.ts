// Checks the outcome of a chaos scenario: that jobs died and callers got their errors in time, that the cluster
// recovers, and that nothing is left.
import type { RequestState } from '../coordinator/messages.ts';
import { now } from '../process/child.ts';
import { isAlive } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import type { ScenarioRunner } from './scenario-runner.ts';
import type { ChaosRun } from './run-state.ts';
import { times } from './table.ts';
import type { Watch } from './watch.ts';

/** Extra time in ms, because the observation itself keeps the machine busy. Reported limits do not include it. */
const slackMs = 3_000;
/** Time after which a guardian has ended, after its coordinator. If nodes do not answer, it first waits for their leases. */
const guardianGone = 1.1 * times.lease + 5_000;

/** A violated guarantee. `late`: the condition became true, but too late. */
export interface Broken {
  readonly what: string;
  readonly late: boolean;
}

export function broken(what: string): Broken {
  return { what, late: false };
}

function late(what: string): Broken {
  return { what, late: true };
}

/**
 * The reasons that end a request because nobody renewed its session in time. The cause is a fault, or a busy machine.
 */
const lapses: ReadonlySet<string> = new Set(['lease_lost', 'down', 'unreachable', 'unavailable', 'deadline', 'fenced']);

function endedIn(codes: readonly string[], what: string): Broken {
  return { what, late: codes.length > 0 && codes.every((code) => lapses.has(code)) };
}

/** The error codes of a request. For an incomplete one: those of its parts. */
function codesOf({ error }: RequestState): string[] {
  return error === undefined ? [] : (error.parts ?? [error]).map(({ code }) => code);
}

/** Waits for the expected results. Then kills the coordinator, and checks what must hold in every scenario. */
export async function judge(run: ChaosRun, watch: Watch, runner: ScenarioRunner): Promise<Broken[]> {
  const { lab, scenario, foreignLoad } = run;
  const { dead, within, told, codes = [], heard, guardian, renewed } = scenario.expect;
  const seen: Broken[] = [];
  const check = (holds: boolean, what: Broken): void => void (holds || seen.push(what));
  const { blow } = runner;
  const patience = foreignLoad.busy ? 5 * slackMs : slackMs;

  if (guardian !== undefined) {
    const ms = await timeOf(blow, 'there is a guardian again', () => lab.coordinator.guardians.length > 0, guardian);
    check(ms <= guardian, late(`There was no guardian for ${ms} ms; the limit is ${guardian} ms.`));
  }
  const alive = lab.coordinator.ending === undefined;
  seen.push(...(await callsEnd(run)));
  if (dead === 'nobody') seen.push(...(await checkUnaffected(run)));
  if (alive && told !== undefined) seen.push(...(await endsBy(run, runner.backAt ?? blow, told)));
  if (dead === 'all' || dead === 'node') {
    const nodes = dead === 'all' ? [...lab.nodes.keys()] : [run.victim];
    const ms = await watch.silence(blow, nodes, within + patience);
    check(ms <= within, late(`The last job was alive after ${Math.round(ms)} ms; the limit is ${within} ms.`));
  }
  if (alive) {
    const all = new Set<string>();
    for (const [name, state] of await statesOf(run)) {
      check(state.inOrder, broken(`Rows of ${name} arrived twice, out of order, or with a gap.`));
      const said = codesOf(state);
      for (const code of said) all.add(code);
      const wrong = said.filter((code) => !(codes as readonly string[]).includes(code));
      check(
        wrong.length === 0,
        endedIn(wrong, `The request ${name} ended with ${wrong.join(', ')}: ${state.error?.message}`),
      );
    }
    const others = [...all].join(', ') || 'nothing';
    check(heard === undefined || all.has(heard), late(`No request ended with ${heard}; they ended with ${others}.`));
  }
  seen.push(...(await movesOn(run, blow)));
  lab.heal();
  seen.push(...(await canary(run, renewed === true)));
  seen.push(...(await killAndCheckLeftovers(run, watch)));
  return seen;
}

/** Nothing may have been killed, and rows must continue. */
async function checkUnaffected({ lab, requests }: ChaosRun): Promise<Broken[]> {
  const seen: Broken[] = [];
  const tick = requests.get('tick');
  const { rows = 0 } = (await tick?.state()) ?? {};
  await tick
    ?.rows(rows + 20, 5_000)
    .catch(() => seen.push(late('No more rows arrived, although no request should have ended.')));
  for (const [name, request] of requests) {
    const state = await request.state();
    const { ended, error } = state;
    if (ended)
      seen.push(
        endedIn(
          codesOf(state),
          `The request ${name} ended with ${error?.code}, but should have continued: ${error?.message}`,
        ),
      );
  }
  const dead = lab.agents.flatMap((node) => node.running).filter(({ pid }) => !isAlive(Number(pid)));
  if (dead.length > 0) seen.push(late(`Jobs died without a reason: ${dead.map(({ job }) => String(job)).join(', ')}.`));
  return seen;
}

/** Stops the steady calls. They may only have failed with the expected codes, and soon there must be room for another call. */
async function callsEnd({ lab, scenario }: ChaosRun): Promise<Broken[]> {
  const { calls, again = 2 * times.lease } = scenario.expect;
  if (calls === undefined) return [];
  await lab.coordinator.tell('stopLoad');
  const since = now();
  const answered = async (): Promise<boolean> => (await add(lab)) && now() - since <= again;
  const isLate = !(await until('a call is answered again', answered, again).catch(() => false));
  await until('all calls have ended', async () => (await lab.coordinator.loaded()).open === 0, 25_000);
  const { failed, refusedWithin, answered: all } = await lab.coordinator.loaded();
  const [wrong, unheard] = [
    Object.keys(failed).filter((code) => !(calls as readonly string[]).includes(code)),
    calls.filter((code) => failed[code] === undefined),
  ];
  return [
    ...(isLate ? [late(`After the load had stopped, no call was answered within ${again} ms.`)] : []),
    ...(all === 0 ? [broken('No call was answered.')] : []),
    ...wrong.map((code) => endedIn([code], `${failed[code]} calls ended with ${code}.`)),
    ...unheard.map((code) => late(`No call ended with ${code}.`)),
    ...(refusedWithin > 1_000
      ? [late(`A call was refused after ${Math.round(refusedWithin)} ms instead of at once.`)]
      : []),
  ];
}

/** The actor of the lost node must answer from another node. */
async function movesOn({ lab, scenario, resident = '', victim }: ChaosRun, blow: number): Promise<Broken[]> {
  const { moved } = scenario.expect;
  if (moved === undefined) return [];
  const elsewhere = async (): Promise<boolean> => {
    const node = await lab.ask('resident.where', resident, {}, { timeout: 1_000 }).catch(() => victim);
    return node !== victim && now() - blow <= moved;
  };
  return until('it lives elsewhere', elsewhere, blow + moved - now()).then(
    () => [],
    () => [late(`The actor of ${victim} did not answer from another node within ${moved} ms.`)],
  );
}

async function add(lab: ChaosRun['lab']): Promise<boolean> {
  return (await lab.call('add', { a: 1, b: 2 }).catch(() => 0)) === 3;
}

/** Every request must have ended in time. */
async function endsBy(run: ChaosRun, since: number, bound: number): Promise<Broken[]> {
  const all = async (): Promise<boolean> => (await statesOf(run)).every(([, { ended }]) => ended);
  await until('all requests have ended', all, since + bound + slackMs - now()).catch(() => undefined);
  return (await statesOf(run)).flatMap(([name, { ended, endedAt = Infinity }]) => {
    if (ended && endedAt - since <= bound) return [];
    const when = ended ? `after ${Math.round(endedAt - since)} ms` : 'not at all';
    return [late(`The request ${name} ended ${when}; the limit is ${bound} ms.`)];
  });
}

/** Checks that a request succeeds within two leases, once all faults are over and all nodes are up. */
async function canary({ lab, incarnations }: ChaosRun, renewed: boolean): Promise<Broken[]> {
  const bound = 2 * times.lease;
  for (const { id, ending } of lab.nodes.values()) if (ending !== undefined) await lab.restartAgent(id);
  let since = now();
  const closed = lab.timeline.events.some(({ party, kind }) => party === 'coordinator' && kind === 'end');
  try {
    if (lab.coordinator.ending !== undefined || closed) await lab.startCoordinator();
    since = now();
    await until('a call is answered', () => add(lab), bound);
  } catch (error) {
    return [
      late(
        `No request succeeds ${Math.round(now() - since)} ms after all faults were healed: ${(error as Error).message}`,
      ),
    ];
  }
  const same = incarnations.has(lab.coordinator.incarnation);
  return renewed && same ? [broken('The coordinator was fenced, but continues under the same incarnation.')] : [];
}

/** Kills the coordinator, and checks that only the nodes remain. Every scenario ends with this. */
async function killAndCheckLeftovers(run: ChaosRun, watch: Watch): Promise<Broken[]> {
  const { lab } = run;
  const bound = 1_000;
  if (lab.coordinators[0]?.ending === undefined) await statesOf(run);
  for (const coordinator of lab.coordinators.filter(({ ending }) => ending === undefined)) {
    coordinator.signal('SIGKILL');
    await coordinator.gone('the coordinator');
  }
  const since = lab.timeline.note('coordinator', 'kill', 'SIGKILL, at the end');
  const ms = await timeOf(
    since,
    'nothing runs',
    () => watch.orphans([...lab.nodes.keys()]).length === 0,
    bound + slackMs,
  );
  let left: string[] = [];
  await until('nothing is left', () => (left = lab.leftovers()).length === 0, guardianGone).catch(() => undefined);
  return [
    ...(ms > bound ? [late(`At the end, a job was alive ${Math.round(ms)} ms after the coordinator was killed.`)] : []),
    ...left.map((what) => broken(`Leftover: ${what}.`)),
  ];
}

/** The states of all requests of the run. They are also kept for the rules. */
async function statesOf({ requests, states, lab }: ChaosRun): Promise<[string, RequestState][]> {
  const since = lab.timeline.events[0]?.at ?? 0;
  return Promise.all(
    Array.from(requests, async ([name, request]) => {
      const state = await request.state();
      states.set(name, { at: since, state });
      return [name, state] as [string, RequestState];
    }),
  );
}

/** The time from `since` until a condition was true. Infinity: it was false after `bound` and some extra time. */
async function timeOf(since: number, what: string, look: () => boolean, bound: number): Promise<number> {
  const seen = await until(what, () => look() && now(), since + bound + slackMs - now()).catch(() => Infinity);
  return Number(seen) - since;
}
