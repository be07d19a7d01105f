// Lets the compiler and unit tests resolve `muster/sql`, which the demo imports as users do. It is not built.
export * from '@muster/sql';
