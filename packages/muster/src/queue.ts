// Lets the compiler and unit tests resolve `muster/queue`, which the demo imports as users do. It is not built.
export * from '@muster/queue';
