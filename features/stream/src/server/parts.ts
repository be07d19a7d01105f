/** Packs the messages of one publish into a single object for the object server, and unpacks them. */

/** Joins messages into one object: the length of each (u32, little-endian) before its bytes. */
export function joined(messages: readonly Uint8Array[]): Buffer {
  const object = Buffer.allocUnsafeSlow(messages.reduce((sum, { length }) => sum + 4 + length, 0));
  let at = 0;
  for (const message of messages) {
    object.writeUInt32LE(message.length, at);
    object.set(message, at + 4);
    at += 4 + message.length;
  }
  return object;
}

/** @throws RangeError if the object is cut off */
export function split(object: Uint8Array): Buffer[] {
  const all = Buffer.from(object.buffer, object.byteOffset, object.byteLength);
  const messages: Buffer[] = [];
  for (let at = 0; at < all.length;) {
    const end = at + 4 + all.readUInt32LE(at);
    if (end > all.length) throw new RangeError(`A message would end at byte ${end} of ${all.length}.`);
    messages.push(all.subarray(at + 4, end));
    at = end;
  }
  return messages;
}
