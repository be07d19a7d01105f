export { BatchWriter } from './batch-writer.ts';
export { isShortAscii, KnownTexts, writeAscii } from './fast/known-texts.ts';
export { ValueCodec } from './value-codec.ts';
export type { ValueCodecOptions } from './value-codec.ts';
export type { RefHook, Snapshot } from './snapshot.ts';
export { firstRows, guard } from './guard.ts';
export { hasEscapedKeys } from './wire.ts';
export { valueLimits } from './limits.ts';
export type { ValueLimits } from './limits.ts';
