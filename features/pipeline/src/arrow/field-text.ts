// Converts an Arrow field to JSON and back, so that a block can keep the Arrow type of its column.
import { createHash } from 'node:crypto';
import type * as ArrowModule from 'apache-arrow';
import type { Data, DataType, Dictionary, Field } from 'apache-arrow';
import { values } from '../columns/column.ts';
import { categoriesOf } from './read-vector.ts';

export type Arrow = typeof ArrowModule;

/** A field as plain data. A type has the properties of its object, with fields and types in this form. */
interface PlainField {
  readonly name?: string;
  readonly type: PlainType;
  readonly nullable: boolean;
  readonly metadata: [string, string][];
  /** The values of an ordered dictionary, in their order: packed, as base64. */
  readonly categories?: string | undefined;
}

interface PlainType {
  readonly typeId: number;
  readonly children?: readonly PlainField[] | undefined;
  readonly dictionary?: PlainType;
  readonly indices?: PlainType;
  readonly isOrdered?: boolean;
}

const categories = new WeakMap<DataType, readonly unknown[]>();

/** The values of an ordered dictionary whose type `readField` has made. */
export const categoriesFor = (type: DataType): readonly unknown[] => categories.get(type) ?? [];

function plainField({ name, type, nullable, metadata }: Field, data: Data | undefined): PlainField {
  return {
    name,
    type: plainType(type as DataType, data),
    nullable,
    metadata: [...metadata],
    categories: categoriesOf(data),
  };
}

function plainType(type: DataType, data?: Data): PlainType {
  const { typeId, children, dictionary, indices, isOrdered } = type as Dictionary;
  if (dictionary !== undefined)
    return { typeId, dictionary: plainType(dictionary), indices: plainType(indices), isOrdered };
  const fields = (children as Field[] | undefined)?.map((child, at) => plainField(child, data?.children[at]));
  return Object.assign({}, type, { typeId, children: fields });
}

/** The type, nullability and metadata of a column, as JSON. `data`: its last chunk. */
export function fieldText(field: Field, data: Data | undefined): string {
  return JSON.stringify({ ...plainField(field, data), name: undefined });
}

export function readField(arrow: Arrow, name: string, text: string): Field {
  // Arrow's writer ends without an error at a part whose dictionaries have other numbers, so the name decides on these.
  let id = createHash('sha256').update(name).digest().readUIntLE(0, 6);
  const fieldOf = (plain: PlainField): Field => {
    const type = typeOf(plain.type);
    if (plain.categories !== undefined)
      categories.set(type, values.unpack(Buffer.from(plain.categories, 'base64')) as unknown[]);
    return new arrow.Field(plain.name ?? name, type, plain.nullable, new Map(plain.metadata));
  };
  const typeOf = ({ children, dictionary, indices, ...rest }: PlainType): DataType => {
    if (dictionary && indices)
      return new arrow.Dictionary(typeOf(dictionary), typeOf(indices) as never, id++, rest.isOrdered);
    const classes = arrow as unknown as Record<string, { prototype: object }>;
    const kind = arrow.Type[rest.typeId] as string;
    const { prototype } = classes[`${kind}_`] ?? classes[kind] ?? arrow.DataType;
    return Object.assign(Object.create(prototype) as DataType, rest, children && { children: children.map(fieldOf) });
  };
  return fieldOf(JSON.parse(text) as PlainField);
}
