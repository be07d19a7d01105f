import { expect, it, vi } from 'vitest';
import { max } from './measures.ts';

it('max warns if it puts decimal texts into another order than their numbers have', () => {
  using warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const { add } = max((price: string) => price);
  add('1.50', '2.50');
  add('97.50', '225.00');
  expect(String(warned.mock.calls)).toMatch(/97.50.* as texts/);
});
