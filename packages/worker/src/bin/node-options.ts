import type { NodeOptions } from '../node/options.ts';
import type { WorkerOptions } from './options.ts';

/** The options of the command line in the form that the node expects, without its secret. */
export function nodeOptions(options: WorkerOptions): NodeOptions {
  const {
    id,
    listen,
    advertise,
    dial,
    jobs,
    dataDir,
    lanes,
    limits,
    labels,
    health,
    metrics,
    plaintext,
    objects,
    tls,
  } = options;
  const { executors, spares, inline, polling, showJobData, env, execArgv, loadTimeout, constants } = options;
  return {
    id,
    listen,
    jobs,
    dataDir,
    lanes,
    limits,
    labels,
    inline,
    polling,
    showJobData,
    plaintext,
    constants,
    secret: '',
    ...(options.snapshots !== undefined && { snapshots: options.snapshots }),
    ...(options.logs !== undefined && { logs: { kind: 'lmdb', directory: options.logs } }),
    ...(health && { health }),
    ...(metrics && { metrics }),
    ...(tls && { tls }),
    ...(options.peers !== undefined && { peers: options.peers }),
    ...(options.runnerTls && { runnerTls: options.runnerTls }),
    pool: {
      ...(executors !== undefined && { limits: { executors } }),
      ...(spares !== undefined && { spares }),
      ...(env && { env }),
      execArgv,
      ...(loadTimeout !== undefined && { loadTimeout }),
    },
    ...(advertise.length > 0 && { advertise }),
    ...(dial.length > 0 && { dial }),
    ...(objects !== undefined && { objectBudget: objects }),
  };
}
