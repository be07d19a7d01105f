import type { ComponentChildren, JSX } from 'preact';
import type { Panel } from '../state/grafana.ts';
import type { Asked } from '../state/use-answer.ts';
import { InGrafana } from './in-grafana.tsx';

export interface FrameProps {
  readonly title: string;
  readonly hint?: ComponentChildren;
  readonly tools?: ComponentChildren;
  /** The Grafana panel with more detail. */
  readonly panel?: Panel;
  /** The data of the view. Until it is there, the frame says why not. */
  readonly asked?: Pick<Asked<unknown>, 'value' | 'error'>;
  readonly children?: ComponentChildren;
}

/** The card around a view: its title, hint and tools, and a message while its data is loading or has failed. */
export function Frame({ title, hint, tools, panel, asked, children }: FrameProps): JSX.Element {
  const { value, error } = asked ?? {};
  const isWaiting = asked !== undefined && value === undefined && error === undefined;
  return (
    <section class="card listing" aria-labelledby="view-title">
      <header>
        <h1 id="view-title">{title}</h1>
        {hint !== undefined && <p class="hint">{hint}</p>}
        <div class="tools">
          {tools}
          {panel !== undefined && <InGrafana panel={panel} />}
        </div>
      </header>
      {error !== undefined && (
        <p class="problem" role="alert">
          {error}
        </p>
      )}
      {isWaiting && <p class="empty">Asking …</p>}
      {children}
    </section>
  );
}
