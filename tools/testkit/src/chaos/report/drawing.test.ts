import { expect, it } from 'vitest';
import type { Story } from '../runs/story.ts';
import { drawStory, tellStory } from './drawing.ts';

const second = 1_000;
const story: Story = {
  parties: ['coordinator', 'n1'],
  from: 0,
  blow: 10 * second,
  due: 11 * second,
  to: 14 * second,
  events: [
    { at: 2 * second, party: 'n1', kind: 'start', what: 'process 7 is ready' },
    { at: 10 * second, party: 'coordinator', kind: 'kill', what: 'SIGKILL to process <8>' },
    { at: 13 * second, party: 'n1', kind: 'kill', what: 'SIGKILL to process 7' },
    { at: 13.05 * second, party: 'n1', kind: 'start', what: 'process 9 is ready' },
  ],
  spans: [{ party: 'n1', what: 'spin (process 9)', from: 9.5 * second, to: 10.2 * second }],
  lives: [],
  links: [],
};

it('draws a run from just before its fault, with the time limit, and with labels where there is room', () => {
  const drawn = drawStory(story);
  expect(drawn.match(/\d s<\/text>/g)).toEqual(['0 s</text>', '1 s</text>', '2 s</text>', '3 s</text>', '4 s</text>']);
  expect(drawn).toContain('class="bound"');
  expect(drawn).toContain('SIGKILL to process &lt;8&gt;</text>');
  expect(drawn).not.toContain('process 7 is ready');
  expect(drawn).not.toContain('SIGKILL to process 7</text>');
  expect(drawStory({ ...story, due: undefined })).not.toContain('class="bound"');
});

it('lists all events as text, with times relative to the fault', () => {
  expect(tellStory(story)).toContain('-8.000 s n1: process 7 is ready');
});
