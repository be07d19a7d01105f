/** Finds the import with which a test leaves its repetitions to the long run. */
export const asksForMore: RegExp = /^import \{[^}]*\b(?:rounds|inLongRun|repeats)\b/m;
