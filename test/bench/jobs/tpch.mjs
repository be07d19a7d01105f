// @ts-check
import { fromExample } from '../harness/analytics.mjs';

export const { receive, tables } = await fromExample('jobs.js');
export const { customers, customerCount, q1, q3, q5, q6, q10, q12, q13, q14, q18, q19 } =
  await fromExample('split/jobs.js');
