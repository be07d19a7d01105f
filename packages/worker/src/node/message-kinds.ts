/** Messages that require a session. */
export const needsSession: ReadonlySet<string> = new Set([
  'cast',
  'cast-args',
  'stream-start',
  'stream-cancel',
  'ack',
  'kill',
  'answer',
  'overdue',
  'recast',
]);

/** Messages whose answers can be larger than themselves. */
export const hasAnswer: ReadonlySet<string> = new Set(['cast', 'request', 'object-get']);
