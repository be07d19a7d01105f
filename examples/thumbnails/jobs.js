import { job } from 'muster/jobs';
import sharp from 'sharp';

/** Takes an image as bytes and returns a small WebP. */
export const thumbnail = job({
  // An image that needs more than this ends its own job and disturbs no other.
  limits: { memory: 512 * 2 ** 20, wall: 20_000 },
  idempotent: true, // the same image may be converted twice, so a crash is retried
  async run({ image, width }) {
    return sharp(image).rotate().resize({ width, withoutEnlargement: true }).webp().toBuffer();
  },
});
