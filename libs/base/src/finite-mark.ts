/**
 * Marks the options of a built-in exclusive stream as finite: it ends by itself while it is read, so it waits for an executor
 * like a function.
 */
export const finiteMark: unique symbol = Symbol.for('muster.finite');
