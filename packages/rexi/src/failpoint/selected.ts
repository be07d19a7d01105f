// The failpoints that Node's conditions select. Were this in the package's entry, a process that uses one would load all of the package.
export { chance, spoil } from '#chance';
