import { readFrame } from '@muster/rexi/testing';

/** The first release has messages 1 to 36. It closes the link for other tags, including 0, which begins added fields. */
const lastTag = 36;

/** The tags of messages in a frame that the first release cannot read. */
export function unknownToFirstBuild(frame: Uint8Array): number[] {
  const tags = readFrame(frame).pieces.flatMap(({ first, content }) =>
    first ? [...content.unread.subarray(0, 1)] : [],
  );
  return tags.filter((tag) => tag === 0 || tag > lastTag);
}
