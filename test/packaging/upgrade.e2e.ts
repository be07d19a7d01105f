import { afterAll, describe, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease } from '../harness/released-build.ts';
import { expectUpgradeAndBack } from '../harness/upgrade.ts';

// With more load, and with broken links: test/long/upgrade.long.ts.
describe.skipIf(lacksRelease(lastRelease))('A cluster of the last release', () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());

  it('serves calls, durable actors and a queue while its nodes are upgraded one by one, and go back', async () => {
    await expectUpgradeAndBack(lab, { rest: 2_000, between: 100 });
  });
});
