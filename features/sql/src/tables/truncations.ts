// Recognises the functions of a time that give one value for a whole month, day, hour or minute.
import type { Unit } from './terms.ts';
import { argumentsOf, type Expression, folded, valueOf } from './tree.ts';

/** The parts of `date_trunc` and `date_part`, the functions of those names, and the letters of `strftime`. */
const units: readonly (readonly [Unit, parts: RegExp, letters: RegExp])[] = [
  ['month', /^((year|quarter|month|decade)s?|monthname|last_day)$/, /^[YymbB]*$/],
  [
    'day',
    /^((day|week)s?|dayname|(iso)?dow|doy|dayof(week|month|year)|week(day|ofyear)|yearweek|isoyear)$/,
    /^[YymbBdaAjuwUWVG]*$/,
  ],
  ['hour', /^hours?$/, /^[YymbBdaAjuwUWVGH]*$/],
  ['minute', /^minutes?$/, /^[YymbBdaAjuwUWVGHM]*$/],
];

/** Returns the time that such a function takes, and the unit. */
export function truncationOf(node: Expression, values: readonly unknown[]): [Expression, Unit] | undefined {
  if (node.class === 'CAST' && node.child)
    return folded(node.type_expr?.type_name ?? '') === 'date' ? [node.child, 'day'] : undefined;
  const name = folded(node.function_name ?? '');
  const [first, second] = argumentsOf(node);
  if (first === undefined) return undefined;
  if (name === 'strftime' && second) {
    const format = valueOf(second, values);
    const used =
      String(format)
        .match(/(?<=%-?)[^-]/g)
        ?.join('') ?? '';
    const [unit] = units.find(([, , letters]) => letters.test(used)) ?? [];
    return unit && typeof format === 'string' ? [first, unit] : undefined;
  }
  if (second && !/^date_?(trunc|part)$/.test(name)) return undefined;
  const part = second ? folded(String(valueOf(first, values))) : name;
  const [unit] = units.find(([, parts]) => parts.test(part)) ?? [];
  return unit && [second ?? first, unit];
}
