/** The maximum relative difference between the clock rates of two simulated machines. */
export const drift = 0.01;
