// One incarnation of a real runner, and the jobs on its node.
import { seededEntropy } from '@muster/rexi/testing';
import type { AddOptions, Queue } from '../../src/client/queue.ts';
import { Queues } from '../../src/client/queues.ts';
import { inlineBytes, workHandler, type Outcome, type Start, type WorkAnswer } from '../../src/protocol.ts';
import { Runner, type AttemptEvents, type RunnerPort, type RunningAttempt } from '../../src/runner/runner.ts';
import { packValue } from '../../src/values.ts';
import { unpack, type Numbered } from './ledger.ts';
import type { Activations } from './activations.ts';
import { Machine, type World } from './world.ts';

/** How long a runner waits for a kill, on its own clock. */
const confirmMs = 500;
/** Jobs whose session nobody renews are dead after so long, on the same clock. */
const orphanMs = 2_500;
/** For this part of that time, the guardian of a stopped runner still renews the session. */
const vouchMs = 1_000;
const dying = confirmMs + orphanMs;

const interrupted: Outcome = { is: 'interrupted' };
const crashed: Outcome = { is: 'crashed', error: { name: 'Error', message: 'died' } };

export const padding: Uint8Array = new Uint8Array(inlineBytes);

export class SimulatedNode {
  readonly machine: Machine;
  readonly #world: World;
  readonly #activations: Activations;
  readonly #runner: Runner;
  /** How each attempt that runs is ended. */
  readonly #running: Set<(outcome: Outcome) => void> = new Set();
  /** How each attempt that is held back begins, by fence. */
  readonly #held: Map<number, () => void> = new Map();
  #left: (() => void) | undefined;
  #stoppedAt = 0;

  /** `before`: the earlier runners of this node. */
  constructor(activations: Activations, node: string, jobs: readonly string[], before: readonly string[]) {
    const machine = (this.machine = new Machine(activations.world, `${node}/${before.length + 1}`));
    this.#world = activations.world;
    this.#activations = activations;
    const port: RunnerPort = {
      clock: machine,
      dying: () => dying,
      call: (handler, message, timeout) => this.#call(handler, message, timeout) as Promise<never>,
      run: (start, args, events) => this.#enter(start, args, events),
      permit: (fence) => this.#held.get(fence)?.(),
      left: () => this.#left?.(),
    };
    const runner = new Runner({ runner: machine.name, node, confirmMs }, port);
    this.#runner = runner;
    runner.serve(jobs);
    if (before.length > 0 && activations.world.chance(0.7)) machine.after(dying, () => runner.bury(before));
  }

  async #call(handler: string, message: unknown, timeout: number): Promise<unknown> {
    const sentAt = this.machine.now();
    const answer = await this.#activations.call(this.machine, handler, message, timeout);
    if (handler !== workHandler || this.#world.bug !== 'the runner counts its lease from the answer') return answer;
    const { lease } = answer as WorkAnswer;
    return { ...(answer as WorkAnswer), lease: lease && lease + this.machine.now() - sentAt };
  }

  get isDraining(): boolean {
    return this.#left !== undefined && !this.machine.isDead;
  }

  kill(): void {
    this.machine.isDead = true;
    for (const end of this.#running) this.#later(this.#world.upTo(orphanMs), () => end(crashed));
  }

  /** As by SIGSTOP. Its jobs go on until their session ends. */
  stop(ms: number): void {
    const { machine } = this;
    const { clock } = this.#world;
    if (clock.now() > machine.stoppedUntil) this.#stoppedAt = clock.now();
    machine.stoppedUntil = Math.max(machine.stoppedUntil, clock.now() + ms);
    if ((machine.stoppedUntil - this.#stoppedAt) * machine.speed <= vouchMs) return;
    const left = orphanMs - (clock.now() - this.#stoppedAt) * machine.speed;
    for (const end of this.#running) this.#later(this.#world.upTo(Math.max(1, left)), () => end(crashed));
  }

  drain(ms: number, left: () => void): void {
    this.#left = () => ((this.#left = undefined), left());
    this.machine.run(() => this.#runner.leave(ms));
  }

  /** On the clock of the machine, whatever becomes of the runner. */
  #later(ms: number, run: () => unknown): void {
    this.#world.clock.after(ms / this.machine.speed, run);
  }

  #enter(start: Start, args: Uint8Array, events: AttemptEvents): RunningAttempt {
    const [world, { machine }, { fence, asks }] = [this.#world, this, start];
    if (!asks && world.chance(0.7)) return this.#run(start, args, events);
    let attempt: RunningAttempt = {
      kill: () => void machine.after(0, () => events.ended(interrupted)),
      abandon: () => undefined,
    };
    this.#held.set(fence, () => void (attempt = this.#run(start, args, events)));
    this.#runner.hold(fence, false);
    machine.after(world.int(world.isCalm ? 5 : world.pick([5, 3_000])), () => this.#runner.hold(fence, true));
    return { kill: () => attempt.kill(), abandon: () => attempt.abandon() };
  }

  #run(start: Start, args: Uint8Array, events: AttemptEvents): RunningAttempt {
    const [world, { machine }, { ledger }] = [this.#world, this, this.#activations];
    const report = (outcome: Outcome): void => void machine.after(0, () => events.ended(outcome));
    if (!world.isCalm && world.chance(0.03)) {
      report({ is: 'refused', ms: 200 });
      return { kill: () => undefined, abandon: () => undefined };
    }
    const end = (outcome: Outcome): void => {
      if (!this.#running.delete(end)) return;
      ledger.die(start.fence, outcome);
      report(outcome);
    };
    this.#running.add(end);
    ledger.begin(start, args, machine.name);
    const ms = world.int(world.isCalm ? 100 : world.pick([5, 100, 1_000, 10_000, 25_000]));
    const { isParent = false, isHandler = false, number = 0 } = ledger.jobs.get(start.id) ?? {};
    const work = (): void => this.#later(ms, () => end(this.#outcomeOf(start)));
    const queue = (): Queue => this.#queueIn(start, () => this.#running.has(end));
    if (isParent) this.#split(queue(), start, number).then(work, () => end(this.#failure()));
    else if (isHandler) this.#mail(queue(), start).then(work, work);
    else work();
    if (world.chance(0.2)) machine.after(ms / 2, () => events.progress(packValue(ms, 'progress')));
    return {
      kill: () => {
        if (world.bug === 'the runner reports an end before the death') report(interrupted);
        // A node that hangs does not hear of the kill.
        if (world.isCalm || world.chance(0.6)) this.#later(world.int(confirmMs), () => end(interrupted));
        // Other jobs end by themselves in that time, but the children of this one may have no other node.
        else if (isParent) this.#later(25_000, () => end(interrupted));
      },
      abandon: () => {
        if (world.bug === 'the runner waits for a kill for ever') return;
        this.#later(world.upTo(orphanMs - vouchMs), () => end(interrupted));
      },
    };
  }

  /** The real handle, as this attempt has it. */
  #queueIn(start: Start, isAlive: () => boolean): Queue {
    const { machine } = this;
    return new Queues({
      clock: machine,
      entropy: seededEntropy(`attempt ${start.fence}`),
      actor: () => ({
        call: (handler, message, { timeout }) =>
          isAlive() ? this.#activations.call(machine, handler, message, timeout) : new Promise(() => undefined),
      }),
      unpack,
      queued: { ...start, queue: 'uploads' },
    }).get('uploads');
  }

  /** The job of `onFailed` adds a child, and does not wait for it. */
  #mail(queue: Queue, { id }: Start): Promise<unknown> {
    return queue.add('a', { number: -1e6 - [...this.#activations.ledger.jobs.keys()].indexOf(id), parent: id });
  }

  /** Adds two children and waits for them. Their options depend on the parent alone, so each attempt gives the same. */
  async #split(queue: Queue, { id: parent, key }: Start, own: number): Promise<void> {
    const page = async (number: number): Promise<unknown> => {
      const options = {
        key,
        id: own % 2 === 0 ? `page ${number}` : undefined,
        unique: own % 3 === 0 ? `pages of ${own}` : undefined,
        onFailed: own % 5 === 0 ? 'a' : undefined,
      };
      return queue.result(await this.#addChild(queue, { number, parent }, options));
    };
    const ends = await Promise.allSettled([-2 * own, -2 * own - 1].map(page));
    if (ends.some(({ status }) => status === 'rejected') && this.#world.chance(0.8)) throw new Error('no page');
  }

  /** Checks that a completed child is not repeated, and that a failed one is tried again. */
  async #addChild(queue: Queue, args: Numbered & { parent: string }, options: AddOptions): Promise<string> {
    const [world, { ledger }] = [this.#world, this.#activations];
    const earlier = ledger.childIds.get(args.number) ?? '';
    const entry = ledger.jobs.get(earlier);
    const { state, retries } = entry ?? {};
    const { id } = await queue.add('a', args, options);
    ledger.childIds.set(args.number, id);
    if (state === 'completed' && ledger.isUnfinished(args.parent) && !ledger.dismissed.has(earlier))
      world.check(id === earlier && entry?.isRemoved === false, `${id} repeats the completed child ${earlier}.`);
    if (state === 'failed' && entry?.number === args.number && !entry.isRemoved)
      world.check(entry.retries !== retries, `The failed child ${earlier} is not tried again.`);
    return id;
  }

  #failure(): Outcome {
    return { is: 'failed', error: { name: 'Error', message: 'no' }, isFinal: this.#world.chance(0.2) };
  }

  #outcomeOf({ fence }: Start): Outcome {
    const world = this.#world;
    if (world.chance(0.1)) return this.#failure();
    if (world.chance(0.1)) return world.pick([crashed, { is: 'later', ms: world.int(2_000) }]);
    if (world.extra(0.03)) return { is: 'later', ms: world.int(2_000), holds: world.pick(['key', 'queue']) };
    const result: Numbered = { number: fence, padding: world.chance(0.03) ? padding : undefined };
    return { is: 'completed', result: packValue(result, 'result') };
  }
}
