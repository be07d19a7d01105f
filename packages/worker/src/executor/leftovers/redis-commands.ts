/** The start of a command of Redis that may wait for data, and then takes it from the other clients. */
const blocking = /\*\d+\r\n\$\d+\r\n(?:b[lr]pop|brpoplpush|blmove|blmpop|bzpopm(?:in|ax)|bzmpop|xreadgroup)\r\n/i;

/** Only so many bytes of a write are searched. */
const searched = 4_096;

/** Where a blocking command of Redis begins in a write to a socket. -1: there is none. */
export function blockingCommandAt(chunk: unknown): number {
  if (typeof chunk === 'string') return chunk.startsWith('*') ? chunk.slice(0, searched).search(blocking) : -1;
  return Buffer.isBuffer(chunk) && chunk[0] === 0x2a ? chunk.toString('latin1', 0, searched).search(blocking) : -1;
}
