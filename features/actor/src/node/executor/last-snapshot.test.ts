import { ValueCodec } from '@muster/rexi';
import type { HostedTask } from '@muster/worker/extension';
import { expect, it } from 'vitest';
import { sendSnapshot } from './last-snapshot.ts';

it('The snapshot of a plain actor is stored with a warning that names a property which it lacks', () => {
  const sent: object[] = [];
  const host = { snapshotCodec: new ValueCodec(), send: (message: object) => sent.push(message) };
  sendSnapshot({ host, job: {} } as unknown as HostedTask, { list: Object.assign([1, 2], { total: 3 }) });
  expect(sent).toMatchObject([
    { type: 'warning', text: expect.stringContaining('snapshot.list.total') as unknown },
    { operation: 'snapshot' },
  ]);
});
