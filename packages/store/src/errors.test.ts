import { describe, expect, it } from 'vitest';
import { isStoreErrorCode, StoreError, storeCodes } from './errors.ts';

it('A store error can be marked as retryable, and does not send its own mark along', () => {
  const error = new StoreError('lost');
  expect([error.retryable, Object.keys(error).includes('retryable')]).toEqual([true, false]);
  expect(Object.entries(Object.assign(error, { retryable: false }))).toContainEqual(['retryable', false]);
});

describe('StoreError', () => {
  it('says what is wrong and what to do, and names key and store', () => {
    const error = new StoreError('evicted', { key: 'k1', store: 'node-1' });
    expect(error.message).toMatch(/^The object was dropped.*\. Read it before .* \(key k1, store node-1\)$/);
    expect(error).toMatchObject({ name: 'StoreError', code: 'evicted', key: 'k1', store: 'node-1' });
  });

  it('keeps the cause, if there is one', () => {
    const cause = new Error('socket');
    expect(new StoreError('lost', { cause }).cause).toBe(cause);
    expect('cause' in new StoreError('lost')).toBe(false);
  });

  it('contains no control characters, and truncates long details', () => {
    const { message } = new StoreError('bad_key', { key: `\u001b[31m\n${'x'.repeat(10_000)}` });
    expect(message).toContain('\\u001b[31m\\n');
    expect(message.length).toBeLessThan(500);
  });

  it('has a text and advice for each code, and accepts no others', () => {
    for (const [code, { says, todo }] of Object.entries(storeCodes)) {
      expect(isStoreErrorCode(code)).toBe(true);
      expect(says.length * todo.length).toBeGreaterThan(100);
    }
    expect(isStoreErrorCode('toString')).toBe(false);
  });
});

it('A StoreError knows whether it is retryable, and has no own field for it, which would travel with it', () => {
  expect([new StoreError('timeout').retryable, new StoreError('corrupt').retryable]).toEqual([true, false]);
  expect(Object.keys(new StoreError('timeout'))).toEqual(['name', 'code', 'key', 'store', 'detail']);
});

it('A subclass of StoreError decides whether it is retryable', () => {
  class Passing extends StoreError {
    override get retryable(): boolean {
      return true;
    }
  }
  const error = new Passing('corrupt');
  expect([error.retryable, Object.hasOwn(error, 'retryable')]).toEqual([true, false]);
});
