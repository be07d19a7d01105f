// Validates the fields of operators' and observers' requests.
import { badOptions, isInteger } from '@muster/base';
import { maxListed } from '@muster/rexi';

/** The type of a field, as a test and as text. */
export interface FieldType<T> {
  readonly matches: (value: unknown) => value is T;
  readonly is: string;
}

export const aText: FieldType<string> = {
  matches: (value): value is string => typeof value === 'string' && value.length <= 1_024,
  is: 'a string of at most 1024 characters',
};

export const aSwitch: FieldType<boolean> = {
  matches: (value): value is boolean => typeof value === 'boolean',
  is: 'true or false',
};

export const texts: FieldType<readonly string[]> = {
  matches: (value): value is readonly string[] =>
    Array.isArray(value) && value.length <= maxListed && value.every((one) => aText.matches(one)),
  is: `a list of at most ${maxListed} strings`,
};

export function oneOf<T extends string>(...known: readonly T[]): FieldType<T> {
  return { matches: (value): value is T => known.includes(value as T), is: known.join(', ') };
}

export function whole(min: number, max: number): FieldType<number> {
  return {
    matches: (value): value is number => isInteger(value, min, max),
    is: `an integer from ${min} to ${max}`,
  };
}

type FieldsOf<Fields> = { readonly [Name in keyof Fields]?: Fields[Name] extends FieldType<infer T> ? T : never };

/**
 * Checks the fields of a request. All of them are optional.
 * @throws ClusterError `bad_options` for an unknown or invalid field.
 */
export function fieldsOf<Fields extends Readonly<Record<string, FieldType<unknown>>>>(
  value: unknown,
  fields: Fields,
): FieldsOf<Fields> {
  if (value === undefined) return {};
  const known = Object.keys(fields).join(', ');
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) {
    throw badOptions(`This request takes an object with the fields ${known}.`);
  }
  for (const [name, given] of Object.entries(value)) {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
    if (field === undefined)
      throw badOptions(`Unknown field ${JSON.stringify(name.slice(0, 64))}; known fields: ${known}.`);
    if (given !== undefined && !field.matches(given)) throw badOptions(`The field "${name}" must be ${field.is}.`);
  }
  return value;
}
