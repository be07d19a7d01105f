import { Machines } from '@muster/testkit/chaos';
import { skipsFor } from './skips.ts';

const reason = Machines.missing();

/** Whether tests with several machines are skipped here. */
export const lacksMachines: boolean = skipsFor(reason && `Several machines cannot be simulated. ${reason}`);
