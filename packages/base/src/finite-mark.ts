/** Among the options of one of Muster's own exclusive streams: it ends by itself while it is read, so it waits as a function does. */
export const finiteMark: unique symbol = Symbol.for('muster.finite');
