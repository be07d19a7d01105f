/**
 * The option of a built-in kind whose actors mostly record a few events and then rest. A log that is quickly replayed
 * gets no snapshot, which would take three appends and a trim.
 */
export const keepsShortLog: unique symbol = Symbol.for('muster.actor.shortLog');
