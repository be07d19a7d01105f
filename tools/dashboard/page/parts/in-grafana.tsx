import type { JSX } from 'preact';
import type { Panel } from '../state/grafana.ts';
import { linkToPanel, panels } from '../state/grafana.ts';
import { hello } from '../state/server.ts';

interface InGrafanaProps {
  readonly panel: Panel;
  /** Shows only an arrow. */
  readonly isShort?: boolean;
}

/** A link to the Grafana panel with the longer history. Without a configured Grafana, it renders nothing. */
export function InGrafana({ panel, isShort = false }: InGrafanaProps): JSX.Element | null {
  const base = hello.value?.grafana;
  if (base === undefined) return null;
  const { title } = panels[panel];
  return (
    <a class="grafana" href={linkToPanel(base, panel)} target="_blank" rel="noreferrer" title={`${title}, in Grafana`}>
      {isShort ? '↗' : 'Grafana'}
      <span class="away">{title}, in Grafana</span>
    </a>
  );
}
