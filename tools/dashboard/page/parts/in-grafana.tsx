import type { JSX } from 'preact';
import type { Panel } from '../state/grafana.ts';
import { linkToPanel, panels } from '../state/grafana.ts';
import { hello } from '../state/server.ts';

interface InGrafanaProps {
  readonly panel: Panel;
  /** An arrow has to do. */
  readonly isShort?: boolean;
}

/** The way to the longer history, where there is a Grafana. */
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
