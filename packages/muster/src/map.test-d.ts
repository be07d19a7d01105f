import { Readable } from 'node:stream';
import { expectTypeOf } from 'vitest';
import type { Cluster, ClusterError, MapStream, ObjectRef } from './index.ts';

declare const cluster: Cluster<{ size: (args: { file: string }) => Promise<number> }>;
const { size } = cluster.jobs;

expectTypeOf(size.map([{ file: 'a' }], { batch: 10 })).toEqualTypeOf<MapStream<number>>();
expectTypeOf(size.map(Readable.from([]))).toEqualTypeOf<MapStream<number>>();
// @ts-expect-error -- an item has a file
size.map([{ name: 'a' }]);

for await (const { item, value, error } of size.map([{ file: 'a' }], { partial: true })) {
  expectTypeOf(item).toEqualTypeOf<{ file: string }>();
  if (error === undefined) expectTypeOf(value).toEqualTypeOf<number>();
  else expectTypeOf(error).toEqualTypeOf<ClusterError>();
}

expectTypeOf(size.map([{ file: 'a' }], { result: 'key' })).toEqualTypeOf<MapStream<ObjectRef<number>>>();
expectTypeOf(await size.scatter({ file: 'a' }, { result: 'auto' }).toArray()).toEqualTypeOf<
  (number | ObjectRef<number>)[]
>();
for (const { value } of await size.all({ file: 'a' }, { result: 'key' }))
  expectTypeOf(value).toEqualTypeOf<ObjectRef<number>>();

expectTypeOf(size.map([{ file: 'a' }], { key: ({ file }) => file })).toEqualTypeOf<MapStream<number>>();
