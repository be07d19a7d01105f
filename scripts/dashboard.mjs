// Writes monitoring/grafana.json from the tables below: `node scripts/dashboard.mjs`. With `--check` it only checks that the file is up to date.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const path = fileURLToPath(new URL('../monitoring/grafana.json', import.meta.url));

/** A metric of the chosen clusters. */
const of = (metric, labels = '') => `${metric}{cluster=~"$cluster"${labels && `,${labels}`}}`;
/** The same for the chosen jobs. */
const ofJobs = (metric, labels = '') => of(metric, `muster_job=~"$muster_job"${labels && `,${labels}`}`);
const rate = (selected) => `rate(${selected}[$__rate_interval])`;
const sum = (by, what) => `sum by (${by}) (${what})`;
const max = (by, what) => `max by (${by}) (${what})`;
/** A quantile of a histogram, e.g. 0.95. */
const quantile = (part, by, selected) =>
  `histogram_quantile(${part}, ${sum(['le', ...by].join(', '), rate(selected))})`;

const bucket = (metric) => `${metric}_bucket`;

/** One number each, in the first row. */
const numbers = [
  {
    title: 'Nodes that accept jobs',
    says: 'Nodes whose /readyz answers 200.',
    queries: [[`sum(${of('muster_node_ready')})`]],
  },
  {
    title: 'Nodes that cannot be read',
    says: 'Prometheus gets no answer from them.',
    queries: [['count(up{job="muster"} == 0) or vector(0)']],
    bad: 1,
  },
  { title: 'Running jobs', queries: [[`sum(${of('muster_jobs', 'state=~"running|parked"')})`]] },
  {
    title: 'Waiting jobs',
    says: 'They wait for a slot of their lane, an executor, or their start.',
    queries: [[`sum(${of('muster_jobs', 'state="waiting"')})`]],
  },
  {
    title: 'Failed jobs',
    says: 'Attempts that threw, crashed, or exceeded a limit or timeout, in the last 5 minutes.',
    queries: [[`sum(increase(${of('muster_jobs_failed_total')}[5m])) or vector(0)`]],
    bad: 1,
  },
  {
    title: 'Longest clean-up under way',
    says: 'Since the cause. Nothing may take longer than 6 s.',
    queries: [[`max(${of('muster_cleanup_oldest_seconds')}) or vector(0)`]],
    unit: 's',
    bad: 6,
  },
];

const panels = {
  Jobs: [
    {
      title: 'Jobs ended',
      queries: [[sum('muster_job', rate(ofJobs('muster_jobs_ended_total'))), '{{muster_job}}']],
      unit: 'ops',
    },
    {
      title: 'Errors',
      says: 'docs/reference/errors.md says what each code means.',
      queries: [
        [
          sum('muster_job, error_type', rate(ofJobs('muster_jobs_ended_total', 'error_type!=""'))),
          '{{muster_job}}: {{error_type}}',
        ],
      ],
      unit: 'ops',
    },
    {
      title: 'Duration, 95 % are faster',
      queries: [[quantile(0.95, ['muster_job'], ofJobs(bucket('muster_job_duration_seconds'))), '{{muster_job}}']],
      unit: 's',
      traces: true,
    },
    {
      title: 'Duration of all jobs',
      queries: [0.5, 0.95, 0.99].map((part) => [
        quantile(part, [], ofJobs(bucket('muster_job_duration_seconds'))),
        `${part * 100} %`,
      ]),
      unit: 's',
    },
    {
      title: 'Wait for a slot, 95 % are faster',
      says: 'If this grows, the cluster needs more nodes, or the lane more slots.',
      queries: [[quantile(0.95, ['muster_lane'], of(bucket('muster_job_wait_seconds'))), '{{muster_lane}}']],
      unit: 's',
    },
    {
      title: 'Slots in use',
      queries: [
        [
          `${sum('muster_lane', of('muster_jobs', 'state="running"'))} / ${sum('muster_lane', of('muster_lane_slots'))}`,
          '{{muster_lane}}',
        ],
      ],
      unit: 'percentunit',
      max: 1,
    },
    {
      title: 'Streams that wait for their reader',
      says: 'On average. The service reads more slowly than the jobs yield.',
      queries: [[sum('muster_job', rate(ofJobs('muster_job_parked_seconds_total'))), '{{muster_job}}']],
    },
    {
      title: 'Rows',
      queries: [[sum('muster_job', rate(ofJobs('muster_job_rows_total'))), '{{muster_job}}']],
      unit: 'ops',
    },
  ],
  'Clean-up': [
    {
      title: 'Clean-up, 99 % are faster',
      says: 'From the cause until nothing of the job was left. Bounds: 1 s for a killed service, 1.5 s for a container, 5.5 s for a lost machine.',
      queries: [[quantile(0.99, ['cause'], of(bucket('muster_cleanup_duration_seconds'))), '{{cause}}']],
      unit: 's',
      lines: [1, 1.5, 5.5],
    },
    {
      title: 'Jobs told to end',
      queries: [[sum('cause', rate(of('muster_kills_total'))), '{{cause}}']],
      unit: 'ops',
    },
    { title: 'Executors', queries: [[sum('state', of('muster_executors')), '{{state}}']] },
    {
      title: 'Executors that have ended',
      queries: [[sum('cause', rate(of('muster_executors_ended_total'))), '{{cause}}']],
      unit: 'ops',
    },
    {
      title: 'Start of an executor, 95 % are faster',
      queries: [[quantile(0.95, [], of(bucket('muster_executor_start_duration_seconds'))), 'start']],
      unit: 's',
    },
    { title: 'Coordinators', queries: [[sum('state', of('muster_sessions')), '{{state}}']] },
  ],
  Services: [
    {
      title: 'Requests',
      queries: [[sum('muster_job', rate(ofJobs('muster_requests_ended_total'))), '{{muster_job}}']],
      unit: 'ops',
    },
    {
      title: 'Failed requests',
      queries: [
        [
          sum('muster_job, error_type', rate(ofJobs('muster_requests_ended_total', 'error_type!=""'))),
          '{{muster_job}}: {{error_type}}',
        ],
      ],
      unit: 'ops',
    },
    {
      title: 'Requests, 95 % are faster',
      queries: [[quantile(0.95, ['muster_job'], ofJobs(bucket('muster_request_duration_seconds'))), '{{muster_job}}']],
      unit: 's',
      traces: true,
    },
    { title: 'Requests now', queries: [[sum('state', of('muster_requests')), '{{state}}']] },
    {
      title: 'Hedges and replacements',
      says: 'Replicas that were asked because another one was slow or has failed.',
      queries: [[sum('reason', rate(ofJobs('muster_request_attempts_total', 'reason!="first"'))), '{{reason}}']],
      unit: 'ops',
    },
    {
      title: 'Memory of streams',
      queries: [
        [sum('state', of('muster_window_bytes')), '{{state}}'],
        [`sum(${of('muster_window_budget_bytes')})`, 'budget'],
      ],
      unit: 'bytes',
    },
    { title: 'Nodes as services see them', queries: [[sum('state', of('muster_cluster_nodes')), '{{state}}']] },
    {
      title: 'Trouble with nodes',
      queries: [
        [`sum(increase(${of('muster_sessions_lost_total')}[5m]))`, 'lost sessions in 5 min'],
        [`sum(${of('muster_cluster_circuits_open')})`, 'open circuits'],
        [`max(${of('muster_discovery_age_seconds')})`, 'seconds without a list of nodes'],
        [`sum(increase(${of('muster_fenced_total')}[5m]))`, 'services declared dead in 5 min'],
      ],
    },
  ],
  'State and data': [
    {
      title: 'Objects on nodes',
      queries: [
        [`sum(${of('muster_objects_bytes')})`, 'objects'],
        [`sum(${of('muster_objects_budget_bytes')})`, 'budget'],
      ],
      unit: 'bytes',
    },
    {
      title: 'Object servers',
      queries: [
        [`sum(${of('muster_object_server_bytes')})`, 'objects'],
        [`sum(${of('muster_object_server_budget_bytes')})`, 'budget'],
      ],
      unit: 'bytes',
    },
    { title: 'Actors', queries: [[sum('muster_kind, state', of('muster_actors')), '{{muster_kind}}: {{state}}']] },
    {
      title: 'Messages in mailboxes',
      queries: [[sum('muster_kind', of('muster_actor_messages_waiting')), '{{muster_kind}}']],
    },
    {
      title: 'Stores, 95 % are faster',
      queries: [
        [
          quantile(0.95, ['store', 'operation'], of(bucket('muster_store_operation_duration_seconds'))),
          '{{store}}: {{operation}}',
        ],
      ],
      unit: 's',
    },
    {
      title: 'Errors of stores and logs',
      queries: [
        [sum('store, error_type', rate(of('muster_store_errors_total'))), '{{store}}: {{error_type}}'],
        [sum('store, error_type', rate(of('muster_log_errors_total'))), 'log {{store}}: {{error_type}}'],
      ],
      unit: 'ops',
    },
    {
      title: 'Appends to logs, 95 % are faster',
      queries: [[quantile(0.95, ['store'], of(bucket('muster_log_append_duration_seconds'))), '{{store}}']],
      unit: 's',
    },
    {
      title: 'Events of streams',
      queries: [
        [sum('topic', rate(of('muster_stream_events_sent_total'))), '{{topic}}: sent'],
        [sum('topic, result', rate(of('muster_stream_events_ended_total'))), '{{topic}}: {{result}}'],
      ],
      unit: 'ops',
    },
    {
      title: 'Rows of pipelines',
      queries: [
        [sum('partition', rate(of('muster_batch_rows_put_total'))), '{{partition}}: put'],
        [sum('partition, task', rate(of('muster_batch_rows_claimed_total'))), '{{partition}}: {{task}}'],
        [sum('partition, task', rate(of('muster_batch_rows_failed_total'))), '{{partition}}: {{task}} failed'],
      ],
      unit: 'ops',
    },
    {
      title: 'Checkpoints of runs, 95 % are faster',
      queries: [
        [quantile(0.95, ['checkpoint'], of(bucket('muster_run_checkpoint_duration_seconds'))), '{{checkpoint}}'],
      ],
      unit: 's',
    },
    {
      title: 'Events that wait for their consumers',
      says: 'Each process tells the number of its whole group.',
      queries: [[max('topic, consumer_group', of('muster_stream_events_behind')), '{{topic}}: {{consumer_group}}']],
    },
    {
      title: 'Rows that wait for a stage',
      queries: [
        [
          sum('catalog, partition, task', of('muster_batch_rows', 'state="ready"')),
          '{{catalog}}/{{partition}}: {{task}}',
        ],
      ],
    },
    {
      title: 'Rows that all stages have done and nobody has removed',
      queries: [[sum('catalog, partition', of('muster_batch_rows_left')), '{{catalog}}/{{partition}}']],
    },
    {
      title: 'Longest wait of a row for a stage',
      queries: [
        [max('catalog, partition, task', of('muster_batch_oldest_row_seconds')), '{{catalog}}/{{partition}}: {{task}}'],
      ],
      unit: 's',
    },
  ],
  Queues: [
    {
      title: 'Jobs of queues',
      queries: [[max('queue, state', of('muster_queue_jobs', 'state!~"completed|cancelled"')), '{{queue}}: {{state}}']],
    },
    {
      title: 'Added jobs and ended attempts',
      queries: [
        [sum('queue', rate(of('muster_queue_jobs_added_total'))), '{{queue}}: added'],
        [sum('queue, outcome', rate(of('muster_queue_attempts_ended_total'))), '{{queue}}: {{outcome}}'],
        [sum('queue', rate(of('muster_queue_jobs_failed_total'))), '{{queue}}: failed for good'],
      ],
      unit: 'ops',
    },
    {
      title: 'Wait of jobs that are due',
      queries: [
        [quantile(0.95, ['queue'], of(bucket('muster_queue_wait_seconds'))), '{{queue}}: 95 % are faster'],
        [max('queue', of('muster_queue_oldest_job_seconds')), '{{queue}}: the oldest'],
      ],
      unit: 's',
    },
    {
      title: 'Why jobs do not start',
      queries: [
        [max('queue', of('muster_queue_paused')), '{{queue}}: paused'],
        [max('queue', of('muster_queue_held_back')), '{{queue}}: held back by its limits'],
        [max('queue', of('muster_queue_unserved')), '{{queue}}: no node takes them'],
      ],
    },
  ],
  Processes: [
    {
      title: 'Processor time of agents',
      queries: [[rate(of('process_cpu_seconds_total', 'job="muster"')), '{{instance}}']],
      unit: 'percentunit',
    },
    {
      title: 'Memory',
      queries: [
        [of('process_resident_memory_bytes', 'job="muster"'), '{{instance}}'],
        [of('muster_executors_memory_bytes'), '{{instance}}: executors'],
      ],
      unit: 'bytes',
    },
    {
      title: 'Delay of the event loop, 99 % are shorter',
      queries: [[of('nodejs_eventloop_lag_p99_seconds', 'job="muster"'), '{{instance}}']],
      unit: 's',
    },
    {
      title: 'File descriptors in use',
      queries: [
        [`${of('process_open_fds', 'job="muster"')} / ${of('process_max_fds', 'job="muster"')}`, '{{instance}}'],
      ],
      unit: 'percentunit',
    },
  ],
};

const datasource = { type: 'prometheus', uid: '${datasource}' };

const steps = (...colours) => colours.map(([color, value]) => ({ color, value }));

function panelOf(
  { title, says = '', queries, unit = 'short', bad, max, lines = [], traces = false },
  type,
  id,
  gridPos,
) {
  const thresholds =
    bad === undefined
      ? steps(['text', null], ...lines.map((line) => ['orange', line]))
      : steps(['green', null], ['red', bad]);
  return {
    id,
    type,
    title,
    description: says,
    datasource,
    gridPos,
    targets: queries.map(([expr, legendFormat = ''], at) => ({
      refId: String.fromCharCode(65 + at),
      datasource,
      expr,
      legendFormat,
      ...(traces && { exemplar: true }),
    })),
    fieldConfig: {
      defaults: {
        unit,
        min: 0,
        ...(max !== undefined && { max }),
        thresholds: { mode: 'absolute', steps: thresholds },
        ...(type === 'timeseries' && {
          custom: {
            fillOpacity: 8,
            showPoints: 'never',
            thresholdsStyle: { mode: lines.length > 0 ? 'line' : 'off' },
          },
        }),
      },
      overrides: [],
    },
    options:
      type === 'stat'
        ? { colorMode: bad === undefined ? 'none' : 'value', reduceOptions: { calcs: ['lastNotNull'] } }
        : { legend: { displayMode: 'list', placement: 'bottom' }, tooltip: { mode: 'multi', sort: 'desc' } },
  };
}

function allPanels() {
  const made = numbers.map((panel, at) => panelOf(panel, 'stat', at + 1, { x: at * 4, y: 0, w: 4, h: 4 }));
  let y = 4;
  for (const [title, group] of Object.entries(panels)) {
    made.push({
      id: made.length + 1,
      type: 'row',
      title,
      collapsed: false,
      gridPos: { x: 0, y, w: 24, h: 1 },
      panels: [],
    });
    y += 1;
    for (const [at, panel] of group.entries())
      made.push(
        panelOf(panel, 'timeseries', made.length + 1, { x: (at % 2) * 12, y: y + Math.floor(at / 2) * 8, w: 12, h: 8 }),
      );
    y += Math.ceil(group.length / 2) * 8;
  }
  return made;
}

/** Matches everything, series without the label included. */
const all = {
  includeAll: true,
  allValue: '.*',
  multi: true,
  current: { selected: true, text: ['All'], value: ['$__all'] },
};
const valuesOf = (metric, label) => {
  const query = `label_values(${metric}, ${label})`;
  return { definition: query, query: { query, refId: 'values' }, datasource, refresh: 2, sort: 1, type: 'query' };
};

const dashboard = {
  uid: 'muster',
  title: 'Muster',
  description: 'Nodes, jobs, clean-up, and the services that use them.',
  tags: ['muster'],
  schemaVersion: 39,
  editable: true,
  graphTooltip: 1,
  refresh: '30s',
  time: { from: 'now-1h', to: 'now' },
  templating: {
    list: [
      { name: 'datasource', label: 'Data source', type: 'datasource', query: 'prometheus' },
      { name: 'cluster', label: 'Cluster', ...valuesOf('muster_node_info', 'cluster'), ...all },
      { name: 'muster_job', label: 'Job', ...valuesOf('muster_jobs_ended_total', 'muster_job'), ...all },
    ],
  },
  panels: allPanels(),
};

const text = `${JSON.stringify(dashboard, undefined, 2)}\n`;
if (!process.argv.includes('--check')) writeFileSync(path, text);
else if (readFileSync(path, 'utf8') !== text) {
  console.error('monitoring/grafana.json is not what its script says; run: node scripts/dashboard.mjs');
  process.exitCode = 1;
}
