// The runner's side of the channel to its agent: maps commands to `NodeRunner`, and sends heartbeats.
import { messageOf, systemClock as clock, within } from '@muster/base';
import type { RunnerSetup, ToRunner } from '@muster/rexi';
import type { RunnerHost } from './node-runner.ts';
import { NodeRunner } from './node-runner.ts';

export interface ServedRunner {
  obey(order: ToRunner): void;
  /** The agent is gone. */
  orphaned(): void;
}

/** Creates a runner that carries out its agent's commands and sends it heartbeats. */
export function serveRunner(setup: RunnerSetup, host: RunnerHost): ServedRunner {
  const { say } = host;
  const runner = new NodeRunner(setup, host);
  const { heartbeat, kill } = setup.constants;
  let isOver = false;
  const exit = (error?: unknown): void => {
    const end = (): void => ((isOver = true), host.exit(error));
    within(runner.close(), { ms: 2 * kill, clock }).then(end, end);
  };
  const beat = (): void => {
    if (isOver) return;
    runner.tidy();
    runner.watch();
    say({ is: 'alive', troubles: runner.troubles, refusal: runner.refusal, ...runner.names });
    clock.after(heartbeat, beat);
  };
  beat();
  return {
    obey(order) {
      if (order.do === 'peers') runner.meet(order.peers).catch(exit);
      else if (order.do === 'serve') runner.serve(order.queues, order.jobs, order.messages);
      else if (order.do === 'look')
        runner.glance(order.question).then(
          (value) => say({ is: 'seen', serial: order.serial, value }),
          (error: unknown) => say({ is: 'seen', serial: order.serial, error: messageOf(error) }),
        );
      else if (order.do === 'finish') void runner.finish(order.ms).then(() => say({ is: 'finished' }));
      else if (order.do === 'secrets') runner.keyring.set(order.secrets.map((one) => Buffer.from(one, 'base64')));
      else if (order.do === 'wind-down') runner.windDown();
      else if (order.do === 'hold') runner.hold(order);
      else if (order.do === 'exit') exit();
    },
    orphaned: () => void runner.outlive().then(() => exit()),
  };
}
