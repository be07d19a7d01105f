export const slotCount = 16_384;

/** The slot of a key in a cluster: the CRC-16 (XMODEM) of the key, or of its first part in braces unless that is empty. */
export function slotOf(key: string | Buffer): number {
  const bytes = typeof key === 'string' ? Buffer.from(key) : key;
  const open = bytes.indexOf(0x7b);
  const close = open < 0 ? -1 : bytes.indexOf(0x7d, open);
  let sum = 0;
  for (const byte of close > open + 1 ? bytes.subarray(open + 1, close) : bytes) {
    const high = (sum >> 8) ^ byte;
    const mixed = high ^ (high >> 4);
    sum = ((sum << 8) ^ (mixed << 12) ^ (mixed << 5) ^ mixed) & 0xffff;
  }
  return sum % slotCount;
}
