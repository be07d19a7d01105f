// The exports that an executor needs of this package. No code imports this file by name: see scripts/bundle.mjs.
export { spoil } from '#chance';
// By name, because the bundler drops `export *` of another package from a flat core.
export {
  aFunction,
  anObject,
  anything,
  aSwitch,
  aText,
  checkOptions,
  ClusterError,
  codes,
  holdProcess,
  isObject,
  JobError,
  onAbort,
  oneOf,
  ProtocolError,
  shown,
  systemClock,
  systemEntropy,
} from '@muster/base';
export { replaceBallast } from './ballast.ts';
export * from './close-code.ts';
export * from './constants.ts';
export * from './ended-by.ts';
export * from './formats.ts';
export * from './message/layout.ts';
export * from './nested/error-hook.ts';
export * from './nested/job-waits.ts';
export * from './query/reduction/groups.ts';
export * from './job-name.ts';
export { isBatchPart } from './parts/batch-part.ts';
export { keyOfItem, mapRules, noticesOf } from './query/map/map-options.ts';
export { MapStream } from './query/map/map-stream.ts';
export * from './row-reader.ts';
export { BatchWriter } from './value/batch-writer.ts';
export { isShortAscii, StringCache, writeAscii } from './value/fast/known-texts.ts';
export { largeMemory } from './large-memory.ts';
export { isLoadingNativeStrings } from './value/native-strings.ts';
export { withConversion } from './value/conversion.ts';
export { ValueCodec } from './value/value-codec.ts';
export { firstRows, guard } from './value/guard.ts';
export { hasEscapedKeys, unfitField } from './value/wire.ts';
export { excess, largeLimits, shallowLimits, valueLimits } from './value/limits.ts';
export * from './verbs.ts';
export { verdictOf } from './verdict.ts';
export { droppedResult, isQueuedPart, queuedOf } from './parts/queued-part.ts';
