#!/usr/bin/env node
import { readPipes } from '@muster/base/os';
import { Signals } from './signals.ts';

// The first process leaves the pipes to the one that it starts.
if (process.pid !== 1) readPipes(process.argv);
// Before anything else is loaded, which takes a while.
const signals = new Signals();
const isInit = process.pid === 1 && (await import('./under-init.ts')).runUnderInit(signals);
if (!isInit) await (await import('./command.ts')).run(signals);
