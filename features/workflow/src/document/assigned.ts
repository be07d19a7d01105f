/**
 * Applies a `set` to the record of a node. A copy of all fields for each one would make a loop that fills one node quadratic. So the record of
 * a node with many fields only notes the change, and builds its fields when they are read.
 */
import type { Fields, NodeRecord } from './tree.ts';
import { put } from './values.ts';

interface Change {
  readonly name?: string | undefined;
  readonly fields: Fields;
}

type Values = Pick<NodeRecord, 'fields' | 'changed'>;

interface Noted extends Change {
  readonly below: Layer;
  readonly revision: number;
}

interface Layer {
  content: Values | Noted;
  /**
   * How many more changes may be stacked on this layer before it is flattened. This keeps the cost of copying constant
   * per change.
   */
  readonly capacity: number;
}

/** A record with fewer fields than this is copied immediately. */
const manyFields = 32;

const layers = new WeakMap<NodeRecord, Layer>();

export function assigned(record: NodeRecord, change: Change, revision: number): NodeRecord {
  const { id, type, parent, order, born } = record;
  const name = change.name ?? record.name;
  const known = layers.get(record);
  const below = known !== undefined && known.capacity > 0 ? known : bottom(record);
  const layer: Layer = {
    content: { name: change.name, fields: change.fields, below, revision },
    capacity: below.capacity - 1,
  };
  if (below !== known && below.capacity < manyFields) {
    const { fields, changed } = valuesOf(layer);
    return { id, type, name, parent, order, fields, born, changed };
  }
  const next: NodeRecord = {
    ...{ id, type, name, parent, order, born },
    get fields() {
      return valuesOf(layer).fields;
    },
    get changed() {
      return valuesOf(layer).changed;
    },
  };
  layers.set(next, layer);
  return next;
}

function bottom({ fields, changed }: NodeRecord): Layer {
  return { content: { fields, changed }, capacity: Object.keys(fields).length };
}

function valuesOf(layer: Layer): Values {
  const waiting: Noted[] = [];
  let { content } = layer;
  for (; 'below' in content; content = content.below.content) waiting.push(content);
  if (waiting.length === 0) return content;
  const [fields, changed] = [{ ...content.fields }, { ...content.changed }];
  for (const { name, fields: written, revision } of waiting.toReversed()) {
    for (const [field, value] of Object.entries(written)) {
      if (value === undefined) Reflect.deleteProperty(fields, field);
      else put(fields, field, value);
      put(changed, field, revision);
    }
    if (name !== undefined) changed['@name'] = revision;
  }
  layer.content = { fields, changed };
  return layer.content;
}

/** Drops the fields whose value is `undefined`. */
export function without(fields: Fields): Fields {
  const entries = Object.entries(fields);
  return entries.some(([, value]) => value === undefined)
    ? Object.fromEntries(entries.filter(([, value]) => value !== undefined))
    : fields;
}
