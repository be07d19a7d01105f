// @ts-check
export { catalog, unit } from '@muster/pipeline';

/** @param {{ bytes: Uint8Array }} args */
export const take = async ({ bytes }) => bytes.length;

/** @param {{ size: number }} args */
export const give = async ({ size }) => Buffer.alloc(size, 7);
