// For the demo, which imports what users do. In their package, `muster/queue` is the other package itself.
export * from '@muster/queue';
