// Gives a cell of SQLite or PostgreSQL the value that it would have after its way through DuckDB. It knows only the usual
// spellings of the usual types, and leaves the rest to DuckDB.
import { isoTime } from '../columns.ts';
import { digitsOf, kindOf } from './terms.ts';

/** Undefined: only DuckDB knows what this text becomes. */
type Converter = (text: string) => unknown;

const same: Converter = (text) => text;

const booleans = new Map([
  ['true', true],
  ['false', false],
  ['1', true],
  ['0', false],
]);

const double: Converter = (text) =>
  /^(-?(\d+(\.\d+)?(e[+-]\d+)?|Infinity)|NaN)$/.test(text) ? Number(text) : undefined;

/** Rounding twice, first to a double, gives another float for some tiny numbers, such as 7.038531e-26. */
const float: Converter = (text) => (/e-[2-9]\d/.test(text) ? undefined : Math.fround(Number(text)));

/** `pattern` has the date and the time as groups. SQLite stores any text, also 30 February. */
const time =
  (pattern: RegExp): Converter =>
  (text) => {
    const [, date, clock = '00:00:00'] = pattern.exec(text) ?? [];
    const plain = `${date}T${clock}`;
    const isValid = date !== undefined && (new Date(`${plain}Z`).toJSON() as string | null)?.startsWith(plain);
    return isValid ? isoTime(text.replace('T', ' ').replace('Z', '+00')) : undefined;
  };

const converters: ReadonlyMap<string, Converter> = new Map(
  Object.entries({
    BOOLEAN: (text) => booleans.get(text),
    SMALLINT: Number,
    INTEGER: Number,
    UINTEGER: Number,
    BIGINT: BigInt,
    FLOAT: float,
    DOUBLE: double,
    VARCHAR: same,
    JSON: same,
    UUID: same,
    TIME: same,
    BLOB: (text) => Buffer.from(text, 'hex'),
    DATE: time(/^([1-8]\d{3}-\d\d-\d\d)$/),
    TIMESTAMP: time(/^([1-8]\d{3}-\d\d-\d\d)[ T]([\d:]{8})(\.\d{1,6})?$/),
    'TIMESTAMP WITH TIME ZONE': time(/^([1-8]\d{3}-\d\d-\d\d)[ T]([\d:]{8})(\.\d{1,6})?(Z|[+-][01]\d(:[0-5]\d)?)$/),
  } satisfies Record<string, Converter>),
);

function decimal({ whole, places }: ReturnType<typeof digitsOf>): Converter {
  return (text) => {
    const [, integer, digits = '', fraction = ''] = /^(-?(?:0|([1-9]\d*)))(?:\.(\d*[1-9])?0*)?$/.exec(text) ?? [];
    if (integer === undefined || digits.length > whole || fraction.length > places) return undefined;
    return places === 0 ? integer : `${integer}.${fraction.padEnd(places, '0')}`;
  };
}

/** `type` is in DuckDB's SQL. Undefined: its values always need DuckDB. */
export function converterOf(type: string): Converter | undefined {
  const kind = kindOf({ type });
  if (kind === 'decimal') return decimal(digitsOf({ type }));
  return kind === 'label' ? same : converters.get(type);
}
