/**
 * The hint for errors about a process that got a SIGKILL that Muster did not send. The cause is not certain, since the
 * kernel only counts its out-of-memory kills.
 */
export const outOfMemory =
  'the likely cause is that the container or machine ran out of memory; give it more, or give jobs limits.memory';
