// Shifts the wall clock of a chaos lab's processes with libfaketime.
import { orUndefined } from '@muster/base';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Where distributions install libfaketime, which changes the time that processes see. */
const places = ['/usr/lib', '/usr/lib64', '/usr/local/lib'];
const library = 'libfaketimeMT.so.1';

/** The path of libfaketime. Undefined: it is not installed. `MUSTER_FAKETIME` can name another path. */
export function faketime(): string | undefined {
  const given = process.env['MUSTER_FAKETIME'];
  return given ?? places.flatMap((place) => [place, ...below(place)]).flatMap(libraryIn)[0];
}

function libraryIn(dir: string): string[] {
  return ['', 'faketime'].flatMap((sub) => {
    const own = join(dir, sub);
    return names(own).includes(library) ? [join(own, library)] : [];
  });
}

function below(dir: string): string[] {
  return names(dir).flatMap((name) => (name.includes('linux-gnu') || name === 'faketime' ? [join(dir, name)] : []));
}

function names(dir: string): string[] {
  return orUndefined(() => readdirSync(dir)) ?? [];
}

/** The environment for processes that see the wall clock in `file`. Their monotonic clock stays the kernel's. */
export function wallClockOf(file: string): NodeJS.ProcessEnv {
  if (!existsSync(file)) setWallClock(file, 0);
  return {
    LD_PRELOAD: faketime(),
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: '1',
    DONT_FAKE_MONOTONIC: '1',
  };
}

/** Sets the clock this number of seconds ahead of the real one. */
export function setWallClock(file: string, seconds: number): void {
  writeFileSync(file, `${seconds < 0 ? '-' : '+'}${Math.abs(seconds)}\n`);
}
