import { ValueCodec } from '@muster/rexi';

/**
 * Decodes the lines that jobs log. The agent does that and must not block, so a line may have only a few entries of
 * Maps and Sets.
 */
export const lineCodec: ValueCodec = new ValueCodec({ limits: { items: 65_536, entries: 1_024 } });
