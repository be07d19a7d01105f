import { Machines } from '@muster/testkit/chaos';

const reason = Machines.missing();
if (reason !== undefined && process.env['CI']) throw new Error(reason);

/** Why tests with several machines are skipped here, in brackets for their names. Empty: they run. */
export const lacksMachines: string = reason === undefined ? '' : ` (${reason})`;
