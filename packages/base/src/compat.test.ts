import { afterEach, expect, it, vi } from 'vitest';
import { readCompat } from './compat.ts';

afterEach(() => void vi.unstubAllEnvs());

it.each([
  [undefined, false],
  ['', false],
  ['0.4', true],
])('With MUSTER_COMPAT=%s, each of the seven differences is %s', (value, isOn) => {
  vi.stubEnv('MUSTER_COMPAT', value);
  expect(Object.values(readCompat())).toEqual(Array(7).fill(isOn));
});

it.each(['0.3', '0.4.0', 'true'])('MUSTER_COMPAT=%s is refused with the value that would be right', (value) => {
  vi.stubEnv('MUSTER_COMPAT', value);
  expect(readCompat).toThrow(`MUSTER_COMPAT must be "0.4"; got "${value}".`);
});
