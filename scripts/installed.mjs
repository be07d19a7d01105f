// Prints a hash of the packages that npm has installed. They differ from the lockfile after a change of that was undone.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';

const list = new URL('../node_modules/.package-lock.json', import.meta.url);
const installed = existsSync(list) ? readFileSync(list) : '';
console.log(createHash('sha256').update(installed).digest('hex'));
