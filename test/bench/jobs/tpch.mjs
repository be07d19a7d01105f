// @ts-check
import { fromExample } from '../harness/analytics.mjs';

export const { grouped, receive, rows } = await fromExample('jobs.js');
