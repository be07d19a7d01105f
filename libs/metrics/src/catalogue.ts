/**
 * Every metric of Muster: its type, its labels, and one sentence that `# HELP` and docs/reference/metrics.md show. `job` and `instance`
 * are labels of Prometheus, and many sites have `node` and `pod`, so ours begin with `muster_` where they would clash.
 */

/** The components that have metrics. */
export const sources = {
  node: 'Worker nodes',
  service: 'Services: `cluster.metrics()`',
  server: 'Object servers',
  shared: 'Stores, logs, streams, pipelines, queues and workflows',
  process: 'Processes of nodes and object servers',
} as const;

export const catalogue = {
  muster_node_info: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_node', 'version'],
    help: 'Always 1; its labels name the node and its version.',
  },
  muster_node_release: { of: 'node', type: 'gauge', labels: ['muster_release'], help: 'Always 1; names its release.' },
  muster_node_reload_failed: { of: 'node', type: 'gauge', labels: [], help: 'Whether its last reload has failed.' },
  muster_node_ready: { of: 'node', type: 'gauge', labels: [], help: 'Whether the node accepts jobs, as /readyz says.' },
  muster_node_draining: { of: 'node', type: 'gauge', labels: [], help: 'Whether the node is draining.' },
  muster_certificate_expiry_timestamp_seconds: {
    of: 'node',
    type: 'gauge',
    labels: ['certificate'],
    help: 'When a certificate ends: `own`, `runner`, or the authority of either. Services and object servers have it too.',
  },
  muster_queue_unreachable_seconds: {
    of: 'node',
    type: 'gauge',
    labels: ['queue'],
    help: 'How long a queue has been in trouble: the node cannot reach it, it cannot read its inbox, or it exists twice. It is 0 for a healthy queue.',
  },
  muster_jobs: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_lane', 'state'],
    help: 'Jobs by state: waiting for a slot or for their start, running, parked because their reader is slow, or dying.',
  },
  muster_jobs_ended_total: {
    of: 'node',
    type: 'counter',
    labels: ['muster_job', 'error_type'],
    help: 'Jobs that have ended or were refused. error_type is the code of the error, and absent after a success.',
  },
  muster_jobs_failed_total: {
    of: 'node',
    type: 'counter',
    labels: ['muster_job'],
    help: 'Attempts that threw, crashed, or exceeded a limit or timeout: those that "muster errors" lists.',
  },
  muster_job_duration_seconds: {
    of: 'node',
    type: 'histogram',
    labels: ['muster_job'],
    help: 'Time from when a job got its executor until all of its work had stopped.',
  },
  muster_job_wait_seconds: {
    of: 'node',
    type: 'histogram',
    labels: ['muster_lane'],
    help: 'Time from the arrival of a job until it got a slot of its lane and an executor.',
  },
  muster_job_parked_seconds_total: {
    of: 'node',
    type: 'counter',
    labels: ['muster_job'],
    help: 'Time for which streams have waited for their readers.',
  },
  muster_job_rows_total: { of: 'node', type: 'counter', labels: ['muster_job'], help: 'Rows that jobs have sent.' },
  muster_lane_up: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_lane'],
    help: '0 while the lane refuses jobs because its executors keep dying.',
  },
  muster_lane_slots: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_lane'],
    help: 'Jobs that the lane runs at the same time.',
  },
  muster_sessions: {
    of: 'node',
    type: 'gauge',
    labels: ['state'],
    help: 'Coordinators: linked, unguarded (linked, but without their guardian), or unlinked while they dial again.',
  },
  muster_kills_total: {
    of: 'node',
    type: 'counter',
    labels: ['cause'],
    help: 'Jobs that were cancelled or killed before they finished.',
  },
  muster_cleanup_duration_seconds: {
    of: 'node',
    type: 'histogram',
    labels: ['cause'],
    help: 'Time from the cause of a kill until the job and its processes were gone. After a lost lease it counts from the last heartbeat.',
  },
  muster_cleanup_oldest_seconds: {
    of: 'node',
    type: 'gauge',
    labels: ['cause'],
    help: 'Age of the oldest unfinished clean-up. Absent if there is none.',
  },
  muster_executors: {
    of: 'node',
    type: 'gauge',
    labels: ['state'],
    help: 'Processes that run jobs: starting, free for any job, idle between jobs of one service, busy, or ending.',
  },
  muster_executor_start_duration_seconds: {
    of: 'node',
    type: 'histogram',
    labels: [],
    help: 'Time from the start of an executor until it has loaded the jobs module.',
  },
  muster_executors_ended_total: {
    of: 'node',
    type: 'counter',
    labels: ['cause'],
    help: 'Executors that have ended: replaced or no longer needed (unneeded), killed with their jobs, or died.',
  },
  muster_executors_memory_bytes: {
    of: 'node',
    type: 'gauge',
    labels: [],
    help: 'Resident memory of all executors and what their jobs have started. Read at most every 5 s.',
  },
  muster_agent_held_seconds_total: {
    of: 'node',
    type: 'counter',
    labels: [],
    help: 'Time for which inline jobs have blocked the node by 100 ms or more at once.',
  },
  muster_objects: { of: 'node', type: 'gauge', labels: [], help: 'Objects that jobs have stored on the node.' },
  muster_objects_bytes: { of: 'node', type: 'gauge', labels: [], help: 'Size of the objects on the node.' },
  muster_objects_budget_bytes: { of: 'node', type: 'gauge', labels: [], help: 'The memory limit for objects.' },
  muster_objects_refused_total: {
    of: 'node',
    type: 'counter',
    labels: [],
    help: 'Objects that were refused because the budget was used up.',
  },
  muster_object_transfer_bytes_total: {
    of: 'node',
    type: 'counter',
    labels: ['direction'],
    help: 'Bytes of objects that have come from other nodes (in), or gone to nodes and services (out).',
  },
  muster_actors: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_kind', 'state'],
    help: 'Actors on the node by kind and phase.',
  },
  muster_actor_messages_waiting: {
    of: 'node',
    type: 'gauge',
    labels: ['muster_kind'],
    help: 'Messages in the mailboxes of actors.',
  },
  muster_actor_crashes_total: {
    of: 'node',
    type: 'counter',
    labels: ['muster_kind'],
    help: 'Crashes after which an actor was restarted or given up.',
  },
  muster_snapshots_lost_total: {
    of: 'node',
    type: 'counter',
    labels: ['muster_kind'],
    help: 'Snapshots of actors that could not be stored.',
  },
  muster_requests_ended_total: {
    of: 'service',
    type: 'counter',
    labels: ['muster_job', 'error_type'],
    help: 'Finished requests. error_type is the code of the error, and absent after a success.',
  },
  muster_request_duration_seconds: {
    of: 'service',
    type: 'histogram',
    labels: ['muster_job'],
    help: 'Duration of requests, including the time spent waiting.',
  },
  muster_requests: {
    of: 'service',
    type: 'gauge',
    labels: ['state'],
    help: 'Requests in flight, and requests that wait for admission.',
  },
  muster_request_attempts_total: {
    of: 'service',
    type: 'counter',
    labels: ['muster_job', 'reason'],
    help: 'Attempts that were sent to nodes: first attempts, races between replicas, hedges for slow attempts, and retries.',
  },
  muster_request_parts_missing_total: {
    of: 'service',
    type: 'counter',
    labels: ['muster_job', 'error_type'],
    help: 'Parts of requests without an answer.',
  },
  muster_request_rows_total: {
    of: 'service',
    type: 'counter',
    labels: ['muster_job'],
    help: 'Rows and values that callers got.',
  },
  muster_window_bytes: {
    of: 'service',
    type: 'gauge',
    labels: ['state'],
    help: 'Bytes that nodes may send ahead of the readers of streams (granted), and those that wait to be read (held).',
  },
  muster_window_budget_bytes: {
    of: 'service',
    type: 'gauge',
    labels: [],
    help: 'The memory limit for the unread rows of all streams.',
  },
  muster_cluster_nodes: {
    of: 'service',
    type: 'gauge',
    labels: ['state'],
    help: 'Nodes by state. A node is unlisted if service discovery no longer reports it.',
  },
  muster_cluster_circuits_open: {
    of: 'service',
    type: 'gauge',
    labels: [],
    help: 'Nodes that are asked last, because they have failed five times in a row.',
  },
  muster_sessions_lost_total: {
    of: 'service',
    type: 'counter',
    labels: [],
    help: 'Lost sessions with nodes. Each ended its jobs with the error down.',
  },
  muster_fenced_total: {
    of: 'service',
    type: 'counter',
    labels: [],
    help: 'How often this service was declared dead, because its event loop was blocked for too long.',
  },
  muster_discovery_changes_total: {
    of: 'service',
    type: 'counter',
    labels: ['change'],
    help: 'Nodes that service discovery has added, moved to another address, or removed.',
  },
  muster_discovery_age_seconds: {
    of: 'service',
    type: 'gauge',
    labels: [],
    help: 'Time since service discovery last worked. It is 0 while discovery works, and absent with a fixed list of nodes.',
  },
  muster_object_server_objects: {
    of: 'server',
    type: 'gauge',
    labels: [],
    help: 'Objects that the server keeps.',
  },
  muster_object_server_futures: {
    of: 'server',
    type: 'gauge',
    labels: [],
    help: 'Futures whose value has not come yet.',
  },
  muster_object_server_borrows: {
    of: 'server',
    type: 'gauge',
    labels: [],
    help: 'Borrows of objects that have not been returned.',
  },
  muster_object_server_waiters: { of: 'server', type: 'gauge', labels: [], help: 'Clients that wait for futures.' },
  muster_object_server_bytes: {
    of: 'server',
    type: 'gauge',
    labels: [],
    help: 'Memory that objects and their keys need.',
  },
  muster_object_server_budget_bytes: { of: 'server', type: 'gauge', labels: [], help: 'The memory limit for objects.' },
  muster_store_operation_duration_seconds: {
    of: 'shared',
    type: 'histogram',
    labels: ['store', 'operation'],
    help: 'Time of a put, get, exists or drop at a store. A get from the cache is not counted.',
  },
  muster_store_errors_total: {
    of: 'shared',
    type: 'counter',
    labels: ['store', 'operation', 'error_type'],
    help: 'Calls of a store that have failed, by the code of the StoreError.',
  },
  muster_store_bytes_total: {
    of: 'shared',
    type: 'counter',
    labels: ['store', 'operation'],
    help: 'Bytes that were put into a store and got from it.',
  },
  muster_store_cache_reads_total: {
    of: 'shared',
    type: 'counter',
    labels: ['store', 'result'],
    help: 'Reads of values that were in the cache of the store (hit) or not (miss).',
  },
  muster_log_append_duration_seconds: {
    of: 'shared',
    type: 'histogram',
    labels: ['store'],
    help: 'Time until a log store has made entries durable. Entries that come meanwhile share the next write.',
  },
  muster_log_entries_total: {
    of: 'shared',
    type: 'counter',
    labels: ['store'],
    help: 'Entries that were appended to logs, those of durable actors included.',
  },
  muster_log_errors_total: {
    of: 'shared',
    type: 'counter',
    labels: ['store', 'error_type'],
    help: 'Writes to logs that have failed, by the code of the LogError.',
  },
  muster_stream_events_sent_total: {
    of: 'shared',
    type: 'counter',
    labels: ['topic'],
    help: 'Events that the broker has accepted.',
  },
  muster_stream_publish_duration_seconds: {
    of: 'shared',
    type: 'histogram',
    labels: ['topic'],
    help: 'Time until the broker has accepted a batch of events, or refused it for good.',
  },
  muster_stream_events_received_total: {
    of: 'shared',
    type: 'counter',
    labels: ['topic'],
    help: 'Events that consumers got, each redelivery included.',
  },
  muster_stream_events_ended_total: {
    of: 'shared',
    type: 'counter',
    labels: ['topic', 'result'],
    help: 'How deliveries have ended: acknowledged, retried, or dead after the last attempt.',
  },
  muster_stream_events_behind: {
    of: 'shared',
    type: 'gauge',
    labels: ['topic', 'consumer_group'],
    help: 'Events that a group of consumers has not acknowledged. Each consumer process reports the number for the whole group, so take the maximum.',
  },
  muster_batch_rows_put_total: {
    of: 'shared',
    type: 'counter',
    labels: ['partition'],
    help: 'Rows that were put, and rows that got further columns.',
  },
  muster_batch_rows_claimed_total: {
    of: 'shared',
    type: 'counter',
    labels: ['partition', 'task'],
    help: 'Rows that a stage of a pipeline has taken.',
  },
  muster_batch_rows_failed_total: {
    of: 'shared',
    type: 'counter',
    labels: ['partition', 'task'],
    help: 'Rows that a stage has given back because they have failed.',
  },
  muster_batch_rows: {
    of: 'shared',
    type: 'gauge',
    labels: ['catalog', 'partition', 'task', 'state'],
    help: 'Rows of a pipeline as one stage sees them: ready, claimed, done, or set aside (dead-lettered). The node that has the catalog reports them.',
  },
  muster_batch_rows_left: {
    of: 'shared',
    type: 'gauge',
    labels: ['catalog', 'partition'],
    help: 'Rows that all stages have done and nobody has removed. If this grows for hours, rows leak.',
  },
  muster_batch_checkpoint_age_seconds: {
    of: 'shared',
    type: 'gauge',
    labels: ['catalog'],
    help: 'Time since the last complete checkpoint of a batch. Absent if there is none.',
  },
  muster_batch_oldest_row_seconds: {
    of: 'shared',
    type: 'gauge',
    labels: ['catalog', 'partition', 'task'],
    help: 'How long the oldest row that is ready has waited for the stage. It is 0 if no row waits.',
  },
  muster_queue_jobs: {
    of: 'shared',
    type: 'gauge',
    labels: ['queue', 'state'],
    help: 'Background jobs: waiting, delayed, running, and those that are kept as completed, failed or cancelled. The node that has the queue reports all its metrics.',
  },
  muster_queue_oldest_job_seconds: {
    of: 'shared',
    type: 'gauge',
    labels: ['queue'],
    help: 'How long the oldest due job has waited. It is 0 if no job waits.',
  },
  muster_queue_paused: {
    of: 'shared',
    type: 'gauge',
    labels: ['queue'],
    help: 'Whether the queue is paused.',
  },
  muster_queue_held_back: {
    of: 'shared',
    type: 'gauge',
    labels: ['queue'],
    help: 'Whether all waiting jobs are blocked by rate, concurrency, perKey or unique.',
  },
  muster_queue_unserved: {
    of: 'shared',
    type: 'gauge',
    labels: ['queue'],
    help: 'The number of job names that have due jobs, but no node to run them.',
  },
  muster_queue_jobs_added_total: {
    of: 'shared',
    type: 'counter',
    labels: ['queue'],
    help: 'Jobs that the queue has accepted, also from its schedules and its inbox.',
  },
  muster_queue_jobs_failed_total: {
    of: 'shared',
    type: 'counter',
    labels: ['queue'],
    help: 'Jobs that have failed permanently.',
  },
  muster_queue_attempts_ended_total: {
    of: 'shared',
    type: 'counter',
    labels: ['queue', 'outcome'],
    help: 'Attempts by outcome: completed, failed, crashed, later, interrupted by a cancel or a drain, or refused by their node before they began.',
  },
  muster_queue_wait_seconds: {
    of: 'shared',
    type: 'histogram',
    labels: ['queue'],
    help: 'Time from when a job was due until the queue gave it to a node.',
  },
  muster_runs_ended_total: {
    of: 'shared',
    type: 'counter',
    labels: ['status'],
    help: 'Executions of workflows, by their final status.',
  },
  muster_run_checkpoint_duration_seconds: {
    of: 'shared',
    type: 'histogram',
    labels: ['checkpoint'],
    help: 'Duration of one attempt of a workflow step.',
  },
  muster_run_checkpoint_failures_total: {
    of: 'shared',
    type: 'counter',
    labels: ['checkpoint'],
    help: 'Failed attempts of a workflow step.',
  },
  process_cpu_seconds_total: {
    of: 'process',
    type: 'counter',
    labels: [],
    help: 'CPU time of the process itself, without executors.',
  },
  process_resident_memory_bytes: { of: 'process', type: 'gauge', labels: [], help: 'Resident memory of the process.' },
  process_open_fds: { of: 'process', type: 'gauge', labels: [], help: 'Open file descriptors. Only on Linux.' },
  process_max_fds: {
    of: 'process',
    type: 'gauge',
    labels: [],
    help: 'The limit on open file descriptors. Only on Linux.',
  },
  process_start_time_seconds: {
    of: 'process',
    type: 'gauge',
    labels: [],
    help: 'When the process was started, in seconds since 1970.',
  },
  nodejs_eventloop_lag_p99_seconds: {
    of: 'process',
    type: 'gauge',
    labels: [],
    help: 'The 99th percentile of how late timers were since the last scrape.',
  },
} as const;

/** The name of a metric of Muster. */
export type MetricName = keyof typeof catalogue;
/** The type of a metric, as Prometheus names it. */
export type MetricType = (typeof catalogue)[MetricName]['type'];

/** The names of all metrics of one type. */
export type NameOf<Type extends MetricType> = {
  [Name in MetricName]: (typeof catalogue)[Name]['type'] extends Type ? Name : never;
}[MetricName];

/** One text for each label of a metric. */
export type LabelValues<Name extends MetricName> = Texts<(typeof catalogue)[Name]['labels']>;
type Texts<Labels extends readonly string[]> = { readonly [Label in keyof Labels]: string };
