import type * as ArrowModule from 'apache-arrow';
import type { DataType, Dictionary, Field } from 'apache-arrow';
import { values } from '../columns/column.ts';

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

function plainField({ name, type, nullable, metadata }: Field): PlainField {
  return { name, type: plainType(type as DataType), nullable, metadata: [...metadata] };
}

function plainType(type: DataType): PlainType {
  const { typeId, children, dictionary, indices, isOrdered } = type as Dictionary;
  if (dictionary !== undefined)
    return { typeId, dictionary: plainType(dictionary), indices: plainType(indices), isOrdered };
  return Object.assign({}, type, { typeId, children: (children as Field[] | undefined)?.map(plainField) });
}

/** The type, nullability and metadata of a column, as JSON. */
export function fieldText(field: Field, categories: string | undefined): string {
  return JSON.stringify({ ...plainField(field), name: undefined, categories });
}

export function readField(arrow: Arrow, name: string, text: string): { field: Field; categories: readonly unknown[] } {
  const fieldOf = (plain: PlainField): Field =>
    new arrow.Field(plain.name ?? name, typeOf(plain.type), plain.nullable, new Map(plain.metadata));
  const typeOf = ({ children, dictionary, indices, ...rest }: PlainType): DataType => {
    if (dictionary && indices)
      return new arrow.Dictionary(typeOf(dictionary), typeOf(indices) as never, null, rest.isOrdered);
    const classes = arrow as unknown as Record<string, { prototype: object }>;
    const kind = arrow.Type[rest.typeId] as string;
    const { prototype } = classes[`${kind}_`] ?? classes[kind] ?? arrow.DataType;
    return Object.assign(Object.create(prototype) as DataType, rest, children && { children: children.map(fieldOf) });
  };
  const plain = JSON.parse(text) as PlainField;
  return {
    field: fieldOf(plain),
    categories:
      plain.categories === undefined ? [] : (values.unpack(Buffer.from(plain.categories, 'base64')) as unknown[]),
  };
}
