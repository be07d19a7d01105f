#!/usr/bin/env node
// The entry point of the `muster-worker` command. As PID 1 of a container, it restarts itself under an init program.
import { readPipes } from '@muster/base/os';
import { Signals } from './signals.ts';

// PID 1 leaves the pipes to the process that it starts.
if (process.pid !== 1) readPipes(process.argv);
// Listen for signals before the other modules load, which takes a while.
const signals = new Signals();
const isInit = process.pid === 1 && (await import('./under-init.ts')).runUnderInit(signals);
if (!isInit) await (await import('./command.ts')).run(signals);
