// The exports that `muster` needs before it connects. Nobody imports it by name: see scripts/bundle.mjs.
export { placeOf, rendezvous } from '@muster/rexi';
export { Cluster } from './api/cluster.ts';
export { connect } from './api/connect.ts';
export { nodesFromDns } from './members/dns-source.ts';
export { nodesFromFile } from './members/file-source.ts';
export { QuorumError } from './operations/quorum-error.ts';
export { operate, Operator } from './operator/operator.ts';
export { moveCopy, splitShard } from './placement/change-ring.ts';
export { rebalance } from './placement/rebalance.ts';
export { ring, shardOf, sharesOf } from './placement/ring.ts';
export { progressBar } from './progress/progress-bar.ts';
export { ScatterError } from './request/exit-error.ts';
export { RowStream } from './request/row-stream.ts';
