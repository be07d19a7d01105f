import type { Overview, RunLine } from '@muster/workflow';
import { describe, expect, it } from 'vitest';
import { stepsOf } from './run-steps.ts';

const shown = { format: (text: string) => text.toUpperCase(), showJobData: true };

function overview(fields: object): Overview {
  return { name: 'run', status: 'failed', isHeld: false, by: '', completed: [{ name: 'a' }], ...fields } as never;
}

function line(checkpoint: string, message: string, more: object = { todo: 'Mend it.' }): RunLine {
  return { checkpoint, message, attempt: 1, node: 'n', time: 0, ...more } as RunLine;
}

describe('The steps of a workflow', () => {
  it('come from the log alone if an earlier release has executed it, each with its last failure', () => {
    const log = [line('a', 'once'), line('b', 'first'), line('b', 'last'), line('b', 'its own line', {})];
    const dry = line('c', 'dry', { todo: '', isDryRun: true });
    expect(stepsOf(overview({}), [...log, dry], shown)).toMatchObject({
      steps: [
        { name: 'a', state: 'done' },
        { name: 'b', state: 'failed', error: { message: 'LAST' } },
      ],
      error: undefined,
    });
  });

  it('do not include a failed rollback, whose error is that of the workflow', () => {
    expect(stepsOf(overview({ steps: ['a', 'b'] }), [line('a:undo', 'stuck')], shown)).toMatchObject({
      steps: [{ state: 'done' }, { state: 'not completed' }],
      error: { message: 'STUCK' },
    });
  });

  it('are not running once their process is gone, and have texts only for those who may see job data', () => {
    const steps = ['a', 'b'].map((name) => ({ name, state: 'running', text: 'row 7' }));
    const gone = overview({ status: 'running', view: { steps } });
    expect(stepsOf(gone, [], shown).steps).toMatchObject([{ state: 'done' }, { state: 'interrupted', text: 'ROW 7' }]);
    expect(stepsOf(gone, [], { ...shown, showJobData: false }).steps[1]?.text).toBeUndefined();
  });
});
