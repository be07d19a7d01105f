/** Maximum difference between the clock rates of two machines. */
export const drift = 0.01;
