/** Panels of monitoring/grafana.json that have the history of what the page shows. A test compares their titles. */
export const panels = {
  running: { id: 13, title: 'Slots in use' },
  waiting: { id: 12, title: 'Wait for a slot, 95 % are faster' },
  done: { id: 8, title: 'Jobs ended' },
  failed: { id: 9, title: 'Errors' },
  busy: { id: 19, title: 'Executors' },
  tasks: { id: 10, title: 'Duration, 95 % are faster' },
  cleanUps: { id: 17, title: 'Clean-up, 99 % are faster' },
  requests: { id: 26, title: 'Requests, 95 % are faster' },
  streams: { id: 29, title: 'Memory of streams' },
  objects: { id: 33, title: 'Objects on nodes' },
  objectServers: { id: 34, title: 'Object servers' },
  actors: { id: 36, title: 'Messages in mailboxes' },
  events: { id: 40, title: 'Events of streams' },
  pipelines: { id: 41, title: 'Rows of pipelines' },
  runs: { id: 42, title: 'Checkpoints of runs, 95 % are faster' },
  queues: { id: 48, title: 'Jobs of queues' },
} as const;

export type Panel = keyof typeof panels;

/** `base` ends with a slash. */
export function linkToPanel(base: string, panel: Panel): string {
  return `${base}d/muster/muster?viewPanel=${panels[panel].id}`;
}
