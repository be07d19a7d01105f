// Asks an operator to confirm an action, such as a kill or a drain, sends it to the server, and shows the result.

import { signal, useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { isOfNodes } from '../../src/wire/actions.ts';
import { count } from '../format.ts';
import { act, actionsDone, cutOffAt, hello } from '../state/server.ts';

/** Something that an operator is about to do. */
export interface Order {
  readonly action: string;
  readonly fields: object;
  readonly title: string;
  /** A description of its effect. */
  readonly effect: string;
  readonly button: string;
  /** How many things the action affects. Above 20, the operator must type this number to confirm. */
  readonly hits: number;
  readonly takesReason?: boolean;
  /** Performs an action that takes several requests. Returns a sentence about the result. */
  readonly send?: () => Promise<string>;
}

const maxUntyped = 20;
const order = signal<Order | undefined>(undefined);
const said = signal<{ readonly text: string; readonly isBad: boolean } | undefined>(undefined);

/** Why the visitor cannot take an action. Undefined: they can. The server decides again. */
export function refusalOf(action: string): string | undefined {
  if (hello.value === undefined || cutOffAt.value !== undefined) return 'The page is not connected to its server.';
  return hello.value.refusals[isOfNodes(action) ? 'nodes' : 'service'];
}

/** Opens the confirmation dialog for an action. */
export function give(next: Order): void {
  order.value = next;
}

interface ActionProps extends Order {
  /** The text in the view. Default: that of the dialog's button. */
  readonly label?: string;
  readonly whyNot?: ButtonProps['whyNot'];
}

/** The button of an action that is known before it is pressed. */
export function Action({ label, whyNot, ...next }: ActionProps): JSX.Element {
  return <ActionButton action={next.action} label={label ?? next.button} whyNot={whyNot} prepare={() => next} />;
}

interface ButtonProps {
  readonly action: string;
  readonly label: string;
  /** Why the action is not possible, even for an operator. */
  readonly whyNot: string | false | undefined;
  readonly prepare: () => Order | Promise<Order>;
}

/** A disabled button says why in its tooltip, and when it is pressed, since touch screens have no tooltips. */
export function ActionButton({ action, label, whyNot, prepare }: ButtonProps): JSX.Element {
  const why = refusalOf(action) ?? whyNot;
  const press = async (): Promise<void> => {
    try {
      if (why) {
        said.value = { text: why, isBad: false };
        return;
      }
      const next = await prepare();
      // A slow answer must not replace a question that is being read.
      if (order.value === undefined) give(next);
    } catch (error) {
      sayFailure(error);
    }
  };
  return (
    <button aria-disabled={Boolean(why)} title={why || undefined} onClick={() => void press()}>
      {label} …
    </button>
  );
}

function sayFailure(error: unknown): void {
  said.value = { text: error instanceof Error ? error.message : String(error), isBad: true };
}

export function Dialogs(): JSX.Element {
  return (
    <>
      {order.value !== undefined && <Question {...order.value} />}
      <div class="toasts" role="status">
        {said.value !== undefined && (
          <p class={`toast ${said.value.isBad ? 'bad' : ''}`}>
            {said.value.text} <button onClick={() => (said.value = undefined)}>Close</button>
          </p>
        )}
      </div>
    </>
  );
}

function Question({ action, fields, title, effect, button, hits, takesReason = false, send }: Order): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const why = useSignal('');
  const typed = useSignal('');
  const isBusy = useSignal(false);
  useEffect(() => dialog.current?.showModal(), []);
  const needsNumber = hits > maxUntyped;
  const perform = async (event: Event): Promise<void> => {
    event.preventDefault();
    isBusy.value = true;
    try {
      const all = takesReason ? { ...fields, why: why.value } : fields;
      said.value = { text: send ? await send() : (await act(action, all)).text, isBad: false };
    } catch (error) {
      sayFailure(error);
    }
    actionsDone.value += 1;
    order.value = undefined;
  };
  return (
    <dialog ref={dialog} aria-labelledby="question-title" onClose={() => (order.value = undefined)}>
      <form onSubmit={(event) => void perform(event)}>
        <h2 id="question-title">{title}</h2>
        <p>{effect}</p>
        {takesReason && (
          <label>
            Reason, for their callers
            <input value={why.value} maxLength={200} onInput={(event) => (why.value = event.currentTarget.value)} />
          </label>
        )}
        {needsNumber && (
          <label>
            Type {count(hits)} to confirm
            <input
              inputMode="numeric"
              value={typed.value}
              onInput={(event) => (typed.value = event.currentTarget.value)}
            />
          </label>
        )}
        <div class="buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
            Back
          </button>
          <button
            class="danger"
            disabled={isBusy.value || (needsNumber && typed.value.replaceAll(/\D/g, '') !== String(hits))}
          >
            {button}
          </button>
        </div>
      </form>
    </dialog>
  );
}
