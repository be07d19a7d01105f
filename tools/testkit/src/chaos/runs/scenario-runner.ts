// Injects the faults of a chaos scenario into its lab, step by step.
import { setTimeout as pause } from 'node:timers/promises';
import { descriptorsOf } from '../process/machine.ts';
import { now } from '../process/child.ts';
import type { LinkFault } from '../proxy/link-fault.ts';
import { drawFault } from '../proxy/link-fault.ts';
import { until } from '../process/wait.ts';
import type { FaultEvidence } from './history.ts';
import { comeAsOldPeer } from './old-peer.ts';
import type { ChaosRun } from './run-state.ts';
import type { Step, Victim } from './scenario.ts';

/** Steps after which jobs must end. Clean-up is timed from the last one, or from the first fault if there is none. */
const blows: ReadonlySet<Step['do']> = new Set(['kill', 'exit', 'close', 'abort', 'drain']);
const hurts: ReadonlySet<Step['do']> = new Set([
  ...blows,
  'stop',
  'link',
  'files',
  'fill',
  'drop',
  'freeze',
  'squeeze',
  'clock',
  'calls',
  'reload',
]);

/** Maximum number of open calls, high enough that they never wait for each other. */
const maxCalls = 100_000;

/** Carries out the steps of a scenario, and records which of them had an effect. */
export class ScenarioRunner {
  /** Time of the fault from which clean-up is measured, in ms since the epoch. */
  blow = 0;
  /** The faults, in the form that the rules expect. */
  readonly faults: FaultEvidence[] = [];
  /** When the chosen node had restarted. */
  backAt: number | undefined;
  /** When the coordinator was told to exit. */
  exitedAt: number | undefined;
  /** When the coordinator's cluster was closed. */
  closedAt: number | undefined;
  readonly #run: ChaosRun;
  readonly #done: Set<string> = new Set();
  readonly #links: Set<string> = new Set();

  constructor(run: ChaosRun) {
    this.#run = run;
  }

  async act(): Promise<void> {
    const { steps } = this.#run.scenario;
    const last = steps.findLastIndex((step) => blows.has(step.do));
    const at = last >= 0 ? last : steps.findIndex((step) => hurts.has(step.do));
    for (const [i, step] of steps.entries()) {
      if (i === at) this.blow = now();
      await this.#step(step);
    }
  }

  /** Kinds of faults that had an effect. */
  fired(): string[] {
    const links = Array.from(this.#run.lab.proxies.values()).flatMap((proxy) => [...proxy.fired]);
    return [...new Set([...this.#done, ...links, ...this.#run.lab.fired])];
  }

  /** Requested faults without an effect. The run has then proved nothing. */
  missing(): string[] {
    const fired = new Set(this.fired());
    return [...this.#links].filter((kind) => !fired.has(kind));
  }

  async #step(step: Step): Promise<void> {
    const { lab, random, victim, args, requests } = this.#run;
    switch (step.do) {
      case 'wait':
        return pause(typeof step.ms === 'number' ? step.ms : random.between(...step.ms));
      case 'kill':
        for (const whom of step.whom) this.#noteFaultOf(`kill-${whom}`, whom);
        await lab.killAll(...step.whom.map((whom) => this.#party(whom)));
        return this.#markFired('kill', step.whom);
      case 'stop':
      case 'continue':
        for (const whom of step.whom) {
          if (step.do === 'stop')
            this.#noteFaultOf(whom === 'coordinator' ? 'stall-coordinator' : `stop-${whom}`, whom, Infinity);
          else this.#endStopOf(whom);
          lab[step.do](this.#party(whom));
        }
        return step.do === 'stop' ? this.#markFired('stop', step.whom) : undefined;
      case 'link': {
        const fault: LinkFault = typeof step.fault === 'string' ? drawFault(random, step.fault) : step.fault;
        const nodes = step.to === 'one' ? [victim] : [...lab.nodes.keys()];
        this.#note(
          fault.kind,
          nodes.map((node) => `net ${node}`),
          Infinity,
        );
        for (const node of nodes) for (const from of step.from) lab.fault(from, node, fault);
        // The proxy reports a `timeout` fault as the black hole that it starts with.
        return void this.#links.add(fault.kind === 'timeout' ? 'black-hole' : fault.kind);
      }
      case 'drop': {
        const nodes = step.to === 'one' ? [victim] : [...lab.nodes.keys()];
        const hits = nodes.map((node) => `net ${node}`);
        this.#note('drop', hits, Infinity);
        for (const node of nodes) lab.drop(node, step.way);
        return void this.#links.add('drop');
      }
      case 'freeze':
      case 'thaw': {
        const party = step.machine === 'node' ? victim : 'coordinator';
        const hits = step.machine === 'node' ? [victim, `x ${victim}`] : ['c', 'g'];
        if (step.do === 'freeze') this.#note('stop-machine', hits, Infinity);
        else this.#end(({ kind }) => kind === 'stop-machine');
        lab[step.do](party);
        return void this.#links.add('freezer');
      }
      case 'squeeze':
        if (step.more === undefined) this.#end(({ kind }) => kind === step.what);
        else this.#note(step.what, [victim, `x ${victim}`], Infinity);
        lab.squeeze(victim, step.what, step.more ?? Infinity);
        return void this.#links.add(step.what);
      case 'clock': {
        lab.setWallClock(step.by);
        const told = async (): Promise<boolean> => {
          const ahead = Number(await lab.coordinator.tell('wallClock')) - now();
          return Math.abs(ahead - 1_000 * step.by) < 5_000;
        };
        await until('the wall clock was set', told, 5_000);
        return this.#markFired('clock', []);
      }
      case 'heal':
        this.#end(({ hits }) => hits.some((hit) => hit.startsWith('net ')));
        return lab.heal();
      case 'cast':
        requests.set(`late ${step.job}`, await lab.begin('scatter', step.job, args, { over: 'nodes' }));
        return;
      case 'await':
        await requests.get(`late ${step.job}`)?.ended();
        return;
      case 'abort':
        await Promise.all(Array.from(requests.values(), (request) => request.abort()));
        return this.#markFired('abort', []);
      case 'exit':
        this.#noteFaultOf('kill-coordinator', 'coordinator');
        this.exitedAt = lab.timeline.note('coordinator', 'kill', 'casts, and calls process.exit');
        void lab.coordinator.tell('exitAfterCast', 'spin', args).catch(() => undefined);
        await lab.coordinator.gone('the coordinator');
        return this.#markFired('exit', []);
      case 'close':
        this.closedAt = lab.timeline.note('coordinator', 'end', 'closes');
        await lab.coordinator.tell('close');
        return this.#markFired('close', []);
      case 'restart':
        await lab.restartAgent(victim);
        this.backAt = now();
        return this.#markFired('restart', []);
      case 'reload':
        await lab.reload(victim);
        return this.#markFired('reload', []);
      case 'drain':
        this.#note('drain', [victim, `x ${victim}`], Infinity);
        lab.drain(victim);
        return this.#markFired('drain', []);
      case 'calls':
        await lab.coordinator.load(step.every, maxCalls, 'work', { ms: 20, bytes: 100 });
        return this.#markFired('calls', []);
      case 'old-peer':
        await comeAsOldPeer(lab.proxy(victim).port);
        return this.#markFired('old peer', []);
      case 'fill':
        this.#note('fill', [victim], Infinity);
        lab.fillDisk(victim);
        return this.#markFired('fill', []);
      case 'room':
        this.#end(({ kind }) => kind === 'fill');
        return lab.makeRoom(victim);
      case 'files': {
        const files = step.more === undefined ? Infinity : (descriptorsOf(lab.node(victim).pid) ?? 0) + step.more;
        this.#note('files', [victim], Infinity);
        lab.limit(victim, { files });
        return this.#markFired('files', []);
      }
    }
  }

  #noteFaultOf(kind: string, whom: Victim, until = now()): void {
    const { victim } = this.#run;
    const hits = {
      coordinator: 'c',
      guardian: 'g',
      agent: victim,
      reaper: victim,
      executors: `x ${victim}`,
      objects: 'o',
    };
    const hit = hits[whom];
    this.#note(kind, [hit], until);
  }

  /** A fault without a fixed end lasts until another step ends it. */
  #note(kind: string, hits: readonly string[], until: number): void {
    this.faults.push({ kind, hits, at: now(), until });
  }

  #endStopOf(whom: Victim): void {
    const hit = whom === 'coordinator' ? 'c' : whom === 'guardian' ? 'g' : this.#run.victim;
    this.#end(({ hits, kind }) => hits.includes(hit) && /^st(all|op)-/.test(kind));
  }

  #end(which: (fault: FaultEvidence) => boolean): void {
    for (const [i, fault] of this.faults.entries())
      if (fault.until === Infinity && which(fault)) this.faults[i] = { ...fault, until: now() };
  }

  #markFired(what: string, whom: readonly Victim[]): void {
    this.#done.add(whom.length === 0 ? what : `${what} ${whom.join('+')}`);
  }

  #party(whom: Victim): string {
    const { victim } = this.#run;
    if (whom === 'agent') return victim;
    return whom === 'reaper' || whom === 'executors' ? `${whom} of ${victim}` : whom;
  }
}
