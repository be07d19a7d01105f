// One rule says which state will vanish without anybody having chosen that. Each feature warns when it first keeps some there:
//
//   queue       at its first job, with the text in the file `temporaryMark`
//   actors      when the first durable actor, run or pipeline, or the first actor with snapshots, starts
//   databases   at the first write of `muster/sql`, if the folder `temporaryDataMark` exists

interface Places {
  /** The data directory is removed with the node. */
  readonly isTemporary?: boolean | undefined;
  readonly logs?: { readonly kind: string } | undefined;
  readonly snapshots?: unknown;
  readonly snapshotsInLogs?: boolean | undefined;
  readonly copies?: { readonly plainActors?: string | undefined } | undefined;
}

/** What is in a temporary data directory. Logs in memory say that nothing has to last. */
export function vanishing({ isTemporary, logs, snapshots, snapshotsInLogs, copies }: Places): Vanishing {
  const files = isTemporary === true && logs?.kind !== 'memory';
  const areInLogs = snapshotsInLogs === true || copies?.plainActors === 'shared';
  return { files, logs: files && logs === undefined, snapshots: files && snapshots === undefined && !areInLogs };
}

export type Vanishing = Readonly<Record<'files' | 'logs' | 'snapshots', boolean>>;

const warning = (what: string, options: string): string =>
  `${what} are lost when this program ends. Set dataDir or ${options} to keep them (muster dev: --data). In tests, say logs: { kind: 'memory' }.`;

export const temporaryWarnings: Readonly<Record<'queue' | 'durable' | 'runs' | 'snapshots', string>> = {
  queue: warning('The queue is temporary, so its jobs', 'logs'),
  durable: warning('The logs of durable actors are temporary, so their changes', 'logs'),
  runs: warning('The logs of runs and pipelines are temporary, so their results', 'logs'),
  snapshots: warning('The snapshots of actors are temporary, so they', 'snapshots'),
};
