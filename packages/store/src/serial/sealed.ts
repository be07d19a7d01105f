import { asBuffer } from '@muster/base';
import { crc32 } from 'node:zlib';
import { storedVersion } from '@muster/rexi';
import { headerBytes, isRaw } from './form.ts';

/*
 * A durable store puts the length and checksum of an object before it, so that a lost or changed part is noticed.
 * Raw bytes stay as they are.
 *
 *     sealed object = c1 'M' 'S' 02  00 00 00 00  length  crc32  object        two numbers of 32 bits, little-endian
 */
const version = 2;
const magic = Buffer.from([0xc1, 0x4d, 0x53, version, 0, 0, 0, 0]);
const sealBytes = headerBytes + 8;

/** Adds a seal to a stored value: a header with its length and CRC-32, which reveals damage. */
export function sealed(object: Uint8Array): Uint8Array {
  if (isRaw(object)) return object;
  const whole = Buffer.allocUnsafeSlow(sealBytes + object.length);
  whole.set(magic);
  whole.writeUInt32LE(object.length, headerBytes);
  whole.writeUInt32LE(crc32(object), headerBytes + 4);
  whole.set(object, sealBytes);
  return whole;
}

/**
 * Checks and removes the seal. Objects without one are returned unchanged. @throws TypeError if the object is damaged
 */
export function unsealed(bytes: Uint8Array): Uint8Array {
  if (storedVersion(bytes) !== version) return bytes;
  const object = bytes.subarray(sealBytes);
  const seal = asBuffer(bytes.subarray(headerBytes, sealBytes));
  if (seal.length < sealBytes - headerBytes || seal.readUInt32LE() !== object.length)
    throw new TypeError('a part of it is missing');
  if (seal.readUInt32LE(4) !== crc32(object)) throw new TypeError('its checksum is wrong');
  return object;
}
