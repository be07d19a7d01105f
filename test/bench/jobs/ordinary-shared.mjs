// @ts-check
import { job } from 'muster/jobs';
import * as plain from './ordinary.mjs';

export const wait = job({ isolation: 'shared', run: plain.wait });
