import { expect, it } from 'vitest';
import type { Link } from '../seams.ts';
import { deaf, dial, listen } from '../testing/link-bench.ts';
import { wsBench } from '../../test/ws-bench.ts';

it.each(['ws://127.0.0.1:0', `unix:muster-turns-${process.pid}`])(
  'A link at %s lets the event loop turn while its peer sends more than can be handled quickly',
  async (address) => {
    const bench = wsBench();
    const count = 100;
    let handled = 0;
    const accept = (link: Link): void =>
      link.handle({
        ...deaf,
        frame() {
          handled += 1;
          bench.advance(10); // Each frame takes this long, in ms.
        },
      });
    const { listener } = await listen(bench, { accept }, address);
    const { link } = await dial(bench, listener.address);
    for (let i = 0; i < count; i += 1) link.send([new Uint8Array(16_384)]);
    let before = 0;
    let max = 0;
    let isOver = false;
    const look = (): void => {
      max = Math.max(max, handled - before);
      before = handled;
      if (!isOver) setImmediate(look);
    };
    look();
    await bench.until(() => handled === count);
    isOver = true;
    // Data from one read is handled completely.
    expect(max).toBeLessThan(10);
    link.abort('over');
    await listener.close();
  },
);
