// The parser and its scopes, for the framework plugins.
export { declaredBy, declaredIn, namesIn, partsOf } from './references.ts';
export { calledBy, childrenOf, keyOf, nameOf, treeOf } from './syntax.ts';
export type { Syntax } from './syntax.ts';
