# Alerts for Prometheus. README.md in this folder says what to do about each.
# Nodes must be scraped by a job called "muster".
groups:
  - name: muster
    rules:
      - alert: MusterNodeTakesNoJobs
        expr: |
          (muster_node_ready == 0 unless muster_node_draining == 1)
            or up{job="muster"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} takes no jobs'
          description: Its /readyz says why. If it does not answer, its process has ended or hangs.

      - alert: MusterCertificateEnds
        expr: muster_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: { severity: ticket }
        annotations:
          summary: 'The certificate "{{ $labels.certificate }}" of {{ $labels.instance }} has less than a week left'
          description: Renew it. After its end, open connections continue, but new ones fail.

      - alert: MusterJobsFail
        # Nodes of earlier releases have only the second metric.
        expr: |
          sum by (muster_job) (
            rate(muster_jobs_failed_total[5m])
              or rate(muster_jobs_ended_total{error_type=~"job_failed|executor_lost|limit|deadline|timeout|poisoned|not_serializable"}[5m])
                unless on (instance, muster_job) muster_jobs_failed_total
          )
            / sum by (muster_job) (rate(muster_jobs_ended_total[5m])) > 0.05
          and sum by (muster_job) (increase(muster_jobs_ended_total[5m])) > 20
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the jobs "{{ $labels.muster_job }}" fail'
          description: '"muster errors" lists the last ones with their messages.'

      - alert: MusterJobsWait
        expr: histogram_quantile(0.95, sum by (muster_lane, le) (rate(muster_job_wait_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: 'Jobs of the lane "{{ $labels.muster_lane }}" wait {{ $value | humanizeDuration }} for a slot'
          description: Add nodes, or slots to the lane if the nodes are not busy.

      - alert: MusterCleanupTooSlow
        # Since Prometheus extrapolates, a single clean-up may count as less than 1.
        expr: |
          (
            sum by (cause) (increase(muster_cleanup_duration_seconds_count[15m]))
              - sum by (cause) (increase(muster_cleanup_duration_seconds_bucket{le=~"6|6[.]0"}[15m])) > 0.5
          )
            or max by (cause) (muster_cleanup_oldest_seconds) > 6
        labels: { severity: page }
        annotations:
          summary: Jobs were still there 6 s after their end (cause {{ $labels.cause }})
          description: A process cannot be killed, or the machine was stopped. The log of the node names the jobs.

      - alert: MusterLaneDown
        expr: min by (instance, muster_lane) (muster_lane_up) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'The lane "{{ $labels.muster_lane }}" is down at {{ $labels.instance }}'
          description: Its jobs keep killing their executors. The log of the node has the last cause.

      - alert: MusterReleasesMixed
        expr: count by (cluster) (count by (cluster, muster_release) (muster_node_release{job="muster"})) > 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'The nodes run {{ $value }} releases'
          description: '"muster nodes" shows them. Finish the release, or roll it back.'

      - alert: MusterReloadFailed
        expr: muster_node_reload_failed == 1
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} could not load its new jobs'
          description: '"muster nodes" says why. The node runs its old jobs, and may not survive a restart.'

      - alert: MusterQueueStandsStill
        # A queue is at work while it ends attempts, runs long jobs, or waits as its limits say. A refused attempt is no progress.
        # A node that refuses takes no jobs for a moment, so the first reason comes and goes, and must not hide the second.
        expr: |
          (
            label_replace(max by (cluster, queue) (muster_queue_unserved) > 0, "why", "no node takes some of its jobs", "", "")
            or label_replace(
              (
                max by (cluster, queue) (muster_queue_jobs{state="waiting"}) > 0 unless on (cluster, queue) muster_queue_unserved > 0
                  or sum by (cluster, queue) (rate(muster_queue_attempts_ended_total{outcome="refused"}[2m])) > 0
              )
                unless on (cluster, queue) rate(muster_queue_attempts_ended_total{outcome!="refused"}[2m]) > 0
                unless on (cluster, queue) min_over_time(muster_queue_jobs{state="running"}[2m]) > 0
                unless on (cluster, queue) muster_queue_held_back == 1,
              "why", "its jobs are due and do not start", "", ""
            )
          )
            unless on (cluster, queue) muster_queue_paused == 1
          or label_replace(max by (cluster, queue) (muster_queue_unreachable_seconds) > 0, "why", "a node cannot reach it", "", "")
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'The queue "{{ $labels.queue }}" stands still: {{ $labels.why }}'
          description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'

      - alert: MusterQueueJobsFail
        # The counter appears with its first failure, which increase() misses. The gauge stops growing when old jobs are removed.
        expr: |
          sum by (cluster, queue) (increase(muster_queue_jobs_failed_total[15m])) > 0
            or max by (cluster, queue) (muster_queue_jobs{state="failed"} - min_over_time(muster_queue_jobs{state="failed"}[15m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: 'Jobs of the queue "{{ $labels.queue }}" have failed for good'
          description: '"muster queue NAME list --state failed" lists them with their errors.'
