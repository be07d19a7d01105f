import type { SpawnGuardian } from './guardian-supervisor.ts';
import type { FromGuardian, ToGuardian } from './pipe.ts';

/**
 * A stand-in guardian that acknowledges everything, for a coordinator whose only node is in its own process. That
 * node's reaper ends the jobs, and no lease runs out.
 */
export const noGuardian: SpawnGuardian = (events) => {
  let exited: Promise<void> | undefined;
  const exit = (): Promise<void> => (exited ??= Promise.resolve().then(() => events.exited()));
  return {
    send(message) {
      const answer = answerTo(message);
      if (answer !== undefined) void Promise.resolve().then(() => events.said(answer));
      if (message.do === 'release') void exit();
    },
    kill: exit,
  };
};

function answerTo(message: ToGuardian): FromGuardian | undefined {
  if (message.do === 'node' && message.node !== undefined) return { is: 'linked', address: message.address };
  if (message.do === 'block') return { is: 'registered', to: message.to };
  if (message.do === 'end') return { is: 'ended', address: message.address, session: message.session, stamp: 0 };
  if (message.do === 'forget') return { is: 'forgotten', address: message.address };
  return message.do === 'beat' ? { is: 'alive' } : undefined;
}
