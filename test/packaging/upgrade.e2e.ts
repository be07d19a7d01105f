import { afterAll, describe, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { released, lacksRelease } from '../harness/released-build.ts';
import { expectUpgradeAndBack } from '../harness/upgrade.ts';

const [release = ''] = released.slice(-1);
const isMissing = lacksRelease(release);

// All releases, and more of everything: test/long/upgrade.long.ts.
describe.skipIf(isMissing)(`A cluster of ${release} and this build`, () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());

  it('answers services of both builds as the release did, while a node is upgraded and goes back', async () => {
    await expectUpgradeAndBack(lab, release, { rest: 2_000, between: 100 });
  });
});
