import { ActorCore } from '@muster/actor/testing';
import { CallerContext } from '@muster/base';
import { internals as worker } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { fix, override, swap } from './breaking.ts';

const { Lane, KillPolicy, FairJobQueue } = worker;

/** Bugs that let one job harm another. `muster-sim --planted` plants them to test the simulation's checker. */
export const bugsOfIsolation: readonly Planted[] = [
  {
    name: 'running-job-is-blamed',
    breaks: 'An uncaught error is reported to the job that started the work, or to none.',
    plant: () =>
      swap(
        worker.blaming,
        'of',
        () =>
          ({ running: [first] }) =>
            first === undefined ? 'nobody' : { job: first },
      ),
  },
  {
    name: 'cancel-kills-neighbours',
    breaks: 'Cancelling a job that only waits harms no other job. (This bug kills its process at once.)',
    plant: () =>
      override(KillPolicy.prototype, 'ask', (real, job, executor, manner, hasBegun) => {
        if (manner.surely) return real(job, executor, manner, hasBegun);
        void executor.kill(`blocked event loop of ${job.task.ref}`, job.task.id);
      }),
  },
  {
    name: 'slots-in-order-of-arrival',
    breaks: 'Clients take turns to get the slots of a lane.',
    plant: () =>
      override(FairJobQueue.prototype, 'enqueue', (real, run, options) => {
        real(run, { ...options, client: '' });
      }),
  },
  {
    name: 'slots-wait-for-executors',
    breaks: 'A job that waits for an executor gives its slot to a stream that has one.',
    showsIn: { scenario: 'bursts', faults: [], rival: false, duration: 50_000 },
    plant: () => swap(Lane.prototype, 'offer', () => () => undefined),
  },
  {
    name: 'idle-actors-keep-executors',
    breaks: 'If a job needs an executor, an idle actor with snapshots gives up its own.',
    plant: () => fix(ActorCore.prototype, 'isIdle', () => false),
  },
  {
    name: 'callbacks-lose-their-context',
    breaks: 'The callbacks of a request run in the async context of its caller.',
    plant: () => swap(CallerContext.prototype, 'bind', () => (call) => call),
  },
];
