/* oxlint-disable no-restricted-globals -- this is the shell that owns the runner's process */
// The process beside an agent that works off its node's queues. It is told everything over its pipe.
import { holdProcess, messageOf, systemClock as clock, within } from '@muster/base';
import type { FromRunner, RunnerSetup, ToRunner } from '@muster/rexi';
import { NodeRunner } from './node-runner.ts';

function say(message: FromRunner): void {
  if (process.connected) process.send?.(message, () => undefined);
}

function fail(error: unknown): never {
  process.stderr.write(messageOf(error));
  process.exit(1);
}

function begin(setup: RunnerSetup): void {
  const runner = new NodeRunner(setup, say);
  const { heartbeat, kill } = setup.constants;
  const exit = (): void => void within(runner.close(), { ms: 2 * kill, clock }).finally(() => process.exit());
  const beat = (): void => {
    runner.tidy();
    runner.watch();
    say({ is: 'alive', troubles: runner.troubles, ...runner.names });
    clock.after(heartbeat, beat);
  };
  obey = (order) => {
    if (order.do === 'peers') runner.meet(order.peers).catch(fail);
    else if (order.do === 'serve') runner.serve(order.queues, order.jobs, order.messages);
    else if (order.do === 'look')
      runner.glance(order.question).then(
        (value) => say({ is: 'seen', serial: order.serial, value }),
        (error: unknown) => say({ is: 'seen', serial: order.serial, error: messageOf(error) }),
      );
    else if (order.do === 'finish') void runner.finish(order.ms).then(() => say({ is: 'finished' }));
    else if (order.do === 'hold') runner.hold(order);
    else if (order.do === 'exit') exit();
  };
  orphaned = () => void runner.outlive().then(exit);
  holdProcess();
  beat();
}

let obey = (order: ToRunner): void => (order.do === 'begin' ? begin(order.setup) : undefined);
let orphaned = (): void => process.exit();

// Process managers send these to all processes of a node. The agent says when the runner ends.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2']) process.on(signal, () => undefined);
process.stderr.on('error', () => undefined);
process.on('message', (order: ToRunner) => obey(order));
process.on('disconnect', () => orphaned());
if (!process.connected) process.exit();
