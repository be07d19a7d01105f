import { documentsOf } from '../data/documents.ts';
import { checkRows, oneOfEachShape } from '../data/shapes.ts';
import { many, say, title } from '../screen/screen.ts';
import { bytes, time } from '../screen/words.ts';
import type { Scene } from './scene.ts';

/** One document for each group, and one for rows without any: from nothing to megabytes, in one stream. */
export async function documents({ cluster, data, nodes }: Scene): Promise<void> {
  const { field } = data.group;
  const [node = ''] = nodes;
  const expected = documentsOf(data.rows, field);
  const names = [...new Set(['', ...expected.keys()])].sort();
  title(`5  All ${data.what} in one document for each ${field}, and one for those without`);
  say(`${many(names.length, 'document')} of very different sizes, in one stream from ${node} …`);
  const began = performance.now();
  const parts = await cluster.jobs.bundle.scatter().toArray();
  const sampling = cluster.jobs.samples.stream({ parts }, { node }).toArray();
  // Its failure is reported after the documents.
  sampling.catch(() => undefined);
  const sizes: number[] = [];
  for await (const { name, text } of cluster.jobs.documents.stream({ parts, field, names }, { node })) {
    if (name !== names[sizes.length] || text !== (expected.get(name) ?? ''))
      throw new Error(
        `Document ${sizes.length + 1}, "${name}" of ${bytes(Buffer.byteLength(text))}, is not what it should be.`,
      );
    sizes.push(Buffer.byteLength(text));
  }
  const ms = performance.now() - began;
  if (sizes.length !== names.length) throw new Error(`${sizes.length} documents came of ${names.length}.`);
  say(
    `All are as they should be, from ${bytes(Math.min(...sizes))} to ${bytes(Math.max(...sizes))}, after ${time(ms)}.`,
  );
  const samples = await sampling;
  checkRows(data, samples);
  const [shapes, came] = [oneOfEachShape(data.rows).length, oneOfEachShape(samples).length];
  if (came !== shapes) throw new Error(`Rows with ${came} sets of fields came of ${shapes}.`);
  say(
    `Their rows have ${many(shapes, 'set of fields', 'different sets of fields')}; one row of each came back unchanged.`,
  );
  await Promise.all(parts.map((part) => part.drop()));
}
