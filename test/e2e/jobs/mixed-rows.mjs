import { job } from '@muster/worker/jobs';
import { rowsOf } from '../cluster/mixed-rows.mjs';

async function* run(args) {
  yield* rowsOf(args);
}

export const shared = job({ isolation: 'shared', run });
export const inline = job({ isolation: 'inline', run });
export const echo = job({ isolation: 'shared', run: async (value) => value });
