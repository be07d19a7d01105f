/** The environment variable that identifies all descendants of an executor. */
export const markerName = 'MUSTER_EXECUTOR';

/** The environment variable that identifies a reaper. */
export const reaperMarkerName = 'MUSTER_REAPER';
