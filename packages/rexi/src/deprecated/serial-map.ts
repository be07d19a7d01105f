import { TurnoverMap } from '../turnover-map.ts';

/** @deprecated Use a `Map`. */
export class SerialMap<V extends object> extends TurnoverMap<number, V> {}
