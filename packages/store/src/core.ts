// The exports that an executor needs of this package. No code imports this file by name: see scripts/bundle.mjs.
export * from './errors.ts';
export * from './given-away.ts';
export * from './id-source.ts';
export * from './lazy/blocking.ts';
export * from './lazy/lazy.ts';
export * from './lazy/swap.ts';
export * from './object-ref.ts';
export * from './objects/object-key.ts';
export { objectOverhead } from './objects/object-table.ts';
export * from './objects/sole-refs.ts';
export * from './owned/arrived.ts';
export * from './owned/escort.ts';
export * from './owned/handover.ts';
export * from './serial/store-codec.ts';
export * from './store-registry.ts';
export * from './store.ts';
