import { describe, expect, it } from 'vitest';
import { Circuit } from './circuit.ts';

function failing(times: number, now = 0): Circuit {
  const circuit = new Circuit();
  for (let i = 0; i < times; i += 1) circuit.failed('unavailable', now);
  return circuit;
}

describe('The circuit breaker of a node', () => {
  it('opens after five consecutive failures', () => {
    expect(failing(4).state(0)).toBe('closed');
    expect(failing(5).state(0)).toBe('open');
    const other = failing(4);
    other.worked();
    other.failed('overloaded', 0);
    expect(other.state(0)).toBe('closed');
  });

  it('is half-open after 1 s, and closes after a success', () => {
    const circuit = failing(5);
    expect([999, 1_000].map((now) => circuit.state(now))).toEqual(['open', 'half-open']);
    circuit.worked();
    expect(circuit.state(1_000)).toBe('closed');
  });

  it('stays open for longer each time, up to 30 s', () => {
    const circuit = failing(5);
    let now = 0;
    const waits = Array.from({ length: 7 }, () => {
      const before = now;
      while (circuit.state(now) === 'open') now += 500;
      circuit.failed('timeout', now);
      return now - before;
    });
    expect(waits).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
  });

  it('ignores errors of the job and cancellations by the caller', () => {
    const circuit = new Circuit();
    for (const code of ['job_failed', 'invalid_args', 'cancelled', 'deadline'] as const)
      for (let i = 0; i < 9; i += 1) circuit.failed(code, 0);
    expect(circuit.state(0)).toBe('closed');
  });
});
