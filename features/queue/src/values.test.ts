import { ValueCodec } from '@muster/rexi';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { packArgs, packWholeFailure } from './values.ts';

it('The argument of an onFailed job has the blobs and streams of the failed one', async () => {
  const blob = new Blob(['bytes']);
  const failure = { id: 'a', job: 'read', error: { name: 'Error', message: 'no' } };
  const packed = await packWholeFailure(failure, await packArgs([blob, blob.stream()]));
  const { args } = new ValueCodec().unpack(packed) as { args: [Blob, ReadableStream] };
  expect([await args[0].text(), await text(args[1])]).toEqual(['bytes', 'bytes']);
});
