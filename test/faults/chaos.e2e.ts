import type { ChaosMatchers } from '@muster/testkit/chaos';
import { chaosLab, chaosMatchers, failureOf, until } from '@muster/testkit/chaos';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/worker.ts';

declare module 'vitest' {
  // oxlint-disable-next-line typescript/no-empty-object-type -- that is how vitest is told of matchers
  interface Matchers<T> extends ChaosMatchers<T> {}
}
expect.extend(chaosMatchers);

const constants = { lease: 1_500, heartbeat: 300 };
const usual = { jobs: jobsFile, args: ['--spares', '0'] };

describe('A chaos lab', () => {
  it('finds nothing of a killed coordinator after its bound, and everything while it is alive for nobody', async () => {
    // On a busy machine, the kills alone may take two seconds.
    const lease = 5_000;
    await using lab = await chaosLab({ ...usual, nodes: 2, constants: { ...constants, lease } });
    const beat = join(lab.dir, 'beats');
    mkdirSync(beat);
    for (const job of ['hold', 'fork']) await lab.begin('scatter', job, { beat, every: 50 }, { over: 'nodes' });
    await lab.untilRunning(4);
    expect(lab.orphans()).toEqual([]);
    // Held links: nobody can fence, and the lease is not over.
    for (const party of ['coordinator', 'guardian']) for (const node of ['n1', 'n2']) lab.partition(party, node);
    await lab.killAll('coordinator', 'guardian');
    await expect(lab.expectNoOrphans({ within: Number.NaN })).rejects.toThrow('a non-negative number of milliseconds');
    const late = await failureOf(lab.expectNoOrphans({ within: 200 }));
    expect(late.message).toMatch(/\d+ processes of jobs still run after 200 ms: .*its coordinator is gone/);
    await expect(expect(lab).toLeaveNoOrphans({ within: 50 })).rejects.toThrow('its coordinator is gone');
    await expect(lab).toLeaveNoOrphans({ within: lease + 3_000 });
  });

  it('heals a partition that was shorter than the lease without a loss', async () => {
    await using lab = await chaosLab({ ...usual, nodes: ['a'], constants: { ...constants, lease: 10_000 } });
    const beat = join(lab.dir, 'beats');
    mkdirSync(beat);
    const ticks = await lab.begin('scatter', 'tick', { beat }, { over: 'nodes' });
    await ticks.rows(10);
    expect(() => lab.partition('coordinator', 'b')).toThrow('Unknown node "b"; known nodes: a.');
    expect(() => lab.partition('coordinator', 'guardian')).toThrow('no link');
    lab.partition('coordinator', 'a');
    const { rows } = await ticks.state();
    await until('the partition holds rows back', () => lab.proxy('a').of('coordinator')[0]!.heldBytes('down') > 100);
    lab.heal();
    await ticks.rows(rows + 50);
    expect(await ticks.state()).toMatchObject({ ended: false, inOrder: true });
    expect(lab.proxy('a').fired).toContain('hold');
  });

  it('says what is left when it is closed', async () => {
    const lab = await chaosLab({ ...usual, nodes: 1, constants });
    await lab.killAll('n1', 'reaper of n1');
    expect((await failureOf(lab.close())).message).toMatch(/The lab has leftovers: file .*executors-/);
  });

  it('finds a link that a node still holds, but not the sockets of another program that got its port', async () => {
    await using lab = await chaosLab({ ...usual, nodes: 1, coordinator: false });
    const node = lab.node('n1');
    const link = connect(node.port, '127.0.0.1');
    await expect.poll(() => lab.leftovers(), { timeout: 10_000 }).toEqual([expect.stringMatching(/^socket .* 01$/)]);
    link.destroy();

    lab.drain('n1');
    await node.gone('the node');
    const stranger = createServer().listen(node.port, '127.0.0.1');
    await once(stranger, 'listening');
    await expect(lab.close().finally(() => stranger.close())).resolves.toBeUndefined();
  });
});
