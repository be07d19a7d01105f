// The code with which a service connects to nodes that it has started. It is loaded while their executors start.
export { RosterAdmin } from '@muster/actor';
export { noGuardian } from '@muster/coordinator';
export { directTransport } from '@muster/rexi';
export { connectWhen } from '../cluster/open.ts';
