/** Why a process got a SIGKILL that no part of Muster has sent. It is not certain, since the kernel only counts its victims. */
export const outOfMemory =
  'the likely cause is that the container or machine ran out of memory; give it more, or give jobs limits.memory';
