# promtool test rules monitoring/rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: a node that takes no jobs is told after 2 minutes, but not one that drains
    interval: 1m
    input_series:
      - { series: 'muster_node_ready{instance="broken",job="muster"}', values: '1 0x9' }
      - { series: 'muster_node_draining{instance="broken",job="muster"}', values: '0x10' }
      - { series: 'muster_node_ready{instance="drains",job="muster"}', values: '1 0x9' }
      - { series: 'muster_node_draining{instance="drains",job="muster"}', values: '0 1x9' }
      - { series: 'up{instance="gone",job="muster"}', values: '1 0x9' }
      - { series: 'up{instance="other",job="web"}', values: '0x10' }
    alert_rule_test:
      - { eval_time: 2m, alertname: MusterNodeTakesNoJobs, exp_alerts: [] }
      - eval_time: 4m
        alertname: MusterNodeTakesNoJobs
        exp_alerts:
          - exp_labels: { severity: page, instance: broken, job: muster }
            exp_annotations:
              summary: broken takes no jobs
              description: Its /readyz says why. If it does not answer, its process has ended or hangs.
          - exp_labels: { severity: page, instance: gone, job: muster }
            exp_annotations:
              summary: gone takes no jobs
              description: Its /readyz says why. If it does not answer, its process has ended or hangs.

  - name: mixed releases are told after 15 minutes, but not a release that finishes, nor clusters that differ
    interval: 1m
    input_series:
      - { series: 'muster_node_release{job="muster",cluster="stuck",instance="a",muster_release="1"}', values: '1x20' }
      - { series: 'muster_node_release{job="muster",cluster="stuck",instance="b",muster_release="2"}', values: '1x20' }
      - { series: 'muster_node_release{job="muster",cluster="ok",instance="c",muster_release="3"}', values: '1x20' }
      - { series: 'muster_node_release{job="muster",cluster="ok",instance="d",muster_release="2"}', values: '1x5' }
      - { series: 'muster_node_release{job="muster",cluster="ok",instance="d",muster_release="3"}', values: '_x6 1x14' }
    alert_rule_test:
      - { eval_time: 14m, alertname: MusterReleasesMixed, exp_alerts: [] }
      - eval_time: 16m
        alertname: MusterReleasesMixed
        exp_alerts:
          - exp_labels: { severity: ticket, cluster: stuck }
            exp_annotations:
              summary: The nodes run 2 releases
              description: '"muster nodes" shows them. Finish the release, or roll it back.'

  - name: a failed reload is told, but not one that was repaired at once
    interval: 1m
    input_series:
      - { series: 'muster_node_reload_failed{instance="broken"}', values: '0 1x5' }
      - { series: 'muster_node_reload_failed{instance="repaired"}', values: '0 1 0x4' }
    alert_rule_test:
      - eval_time: 4m
        alertname: MusterReloadFailed
        exp_alerts:
          - exp_labels: { severity: ticket, instance: broken }
            exp_annotations:
              summary: broken could not load its new jobs
              description: '"muster nodes" says why. The node runs its old jobs, and may not survive a restart.'

  - name: a job that fails too often is told, but not one that callers cancel, and not one of few
    interval: 1m
    input_series:
      - { series: 'muster_jobs_ended_total{muster_job="bad"}', values: '0+90x20' }
      - { series: 'muster_jobs_ended_total{muster_job="bad",error_type="executor_lost"}', values: '0+10x20' }
      - { series: 'muster_jobs_ended_total{muster_job="bad",instance="new"}', values: '0+90x20' }
      - { series: 'muster_jobs_ended_total{muster_job="bad",instance="new",error_type="deadline"}', values: '0+10x20' }
      - { series: 'muster_jobs_failed_total{muster_job="bad",instance="new"}', values: '0+10x20' }
      - { series: 'muster_jobs_ended_total{muster_job="left"}', values: '0+50x20' }
      - { series: 'muster_jobs_ended_total{muster_job="left",error_type="cancelled"}', values: '0+50x20' }
      - { series: 'muster_jobs_ended_total{muster_job="rare"}', values: '0+2x20' }
      - { series: 'muster_jobs_ended_total{muster_job="rare",error_type="job_failed"}', values: '0+1x20' }
    alert_rule_test:
      - eval_time: 15m
        alertname: MusterJobsFail
        exp_alerts:
          - exp_labels: { severity: ticket, muster_job: bad }
            exp_annotations:
              summary: 10% of the jobs "bad" fail
              description: '"muster errors" lists the last ones with their messages.'

  - name: a lane whose jobs wait for long is told, but not one whose jobs start at once
    interval: 1m
    input_series:
      - { series: 'muster_job_wait_seconds_bucket{muster_lane="full",le="1.0"}', values: '0x30' }
      - { series: 'muster_job_wait_seconds_bucket{muster_lane="full",le="2.5"}', values: '0+100x30' }
      - { series: 'muster_job_wait_seconds_bucket{muster_lane="full",le="+Inf"}', values: '0+100x30' }
      - { series: 'muster_job_wait_seconds_bucket{muster_lane="free",le="1.0"}', values: '0+100x30' }
      - { series: 'muster_job_wait_seconds_bucket{muster_lane="free",le="+Inf"}', values: '0+100x30' }
    alert_rule_test:
      - { eval_time: 5m, alertname: MusterJobsWait, exp_alerts: [] }
      - eval_time: 15m
        alertname: MusterJobsWait
        exp_alerts:
          - exp_labels: { severity: ticket, muster_lane: full }
            exp_annotations:
              summary: Jobs of the lane "full" wait 2.425s for a slot
              description: Add nodes, or slots to the lane if the nodes are not busy.

  - name: a clean-up that took more than 6 s is told, also while it is under way, but no fast one
    interval: 1m
    input_series:
      - { series: 'muster_cleanup_duration_seconds_bucket{cause="lease",le="6.0"}', values: '0+1x10 10x20' }
      - { series: 'muster_cleanup_duration_seconds_count{cause="lease"}', values: '0+1x10 11x20' }
      - { series: 'muster_cleanup_duration_seconds_bucket{cause="fence",le="6"}', values: '0+7x30' }
      - { series: 'muster_cleanup_duration_seconds_count{cause="fence"}', values: '0+7x30' }
      - { series: 'muster_cleanup_oldest_seconds{cause="caller"}', values: '_x11 3 63 _x20' }
    alert_rule_test:
      - { eval_time: 9m, alertname: MusterCleanupTooSlow, exp_alerts: [] }
      - eval_time: 12m
        alertname: MusterCleanupTooSlow
        exp_alerts:
          - exp_labels: { severity: page, cause: lease }
            exp_annotations:
              summary: Jobs were still there 6 s after their end (cause lease)
              description: A process cannot be killed, or the machine was stopped. The log of the node names the jobs.
          - exp_labels: { severity: page, cause: caller }
            exp_annotations:
              summary: Jobs were still there 6 s after their end (cause caller)
              description: A process cannot be killed, or the machine was stopped. The log of the node names the jobs.

  - name: a lane that is down at one node is told with both names
    interval: 1m
    input_series:
      - { series: 'muster_lane_up{instance="a",muster_lane="images"}', values: '1 0x10' }
      - { series: 'muster_lane_up{instance="b",muster_lane="images"}', values: '1x11' }
    alert_rule_test:
      - eval_time: 5m
        alertname: MusterLaneDown
        exp_alerts:
          - exp_labels: { severity: page, instance: a, muster_lane: images }
            exp_annotations:
              summary: The lane "images" is down at a
              description: Its jobs keep killing their executors. The log of the node has the last cause.

  - name: a queue whose jobs do not start, are refused or have no node is told after 5 minutes, as is one out of reach
    interval: 1m
    input_series:
      - { series: 'muster_queue_jobs{queue="stuck",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_jobs{queue="stuck",state="running"}', values: '0x20' }
      - { series: 'muster_queue_attempts_ended_total{queue="stuck",outcome="completed"}', values: '7x20' }
      - { series: 'muster_queue_paused{queue="stuck"}', values: '0x20' }
      - { series: 'muster_queue_held_back{queue="stuck"}', values: '0x20' }
      - { series: 'muster_queue_attempts_ended_total{queue="refused",outcome="refused"}', values: '0+9x20' }
      - { series: 'muster_queue_jobs{queue="refused",state="running"}', values: '0 1 0 1 0 1 0 1 0 1 0' }
      - { series: 'muster_queue_unserved{queue="refused"}', values: '1 0 1 0 1 0 1 0 1 0 1' }
      - { series: 'muster_queue_jobs{queue="orphan",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_unserved{queue="orphan"}', values: '1x20' }
      - { series: 'muster_queue_unserved{queue="partly"}', values: '1x20' }
      - { series: 'muster_queue_attempts_ended_total{queue="partly",outcome="completed"}', values: '0+9x20' }
      - { series: 'muster_queue_unreachable_seconds{queue="away"}', values: '1+60x20' }
    alert_rule_test:
      - { eval_time: 4m, alertname: MusterQueueStandsStill, exp_alerts: [] }
      - eval_time: 8m
        alertname: MusterQueueStandsStill
        exp_alerts:
          - exp_labels: { severity: page, queue: stuck, why: its jobs are due and do not start }
            exp_annotations:
              summary: 'The queue "stuck" stands still: its jobs are due and do not start'
              description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'
          - exp_labels: { severity: page, queue: refused, why: its jobs are due and do not start }
            exp_annotations:
              summary: 'The queue "refused" stands still: its jobs are due and do not start'
              description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'
          - exp_labels: { severity: page, queue: orphan, why: no node takes some of its jobs }
            exp_annotations:
              summary: 'The queue "orphan" stands still: no node takes some of its jobs'
              description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'
          - exp_labels: { severity: page, queue: partly, why: no node takes some of its jobs }
            exp_annotations:
              summary: 'The queue "partly" stands still: no node takes some of its jobs'
              description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'
          - exp_labels: { severity: page, queue: away, why: a node cannot reach it }
            exp_annotations:
              summary: 'The queue "away" stands still: a node cannot reach it'
              description: '"muster queue" shows its jobs and nodes. The logs of the nodes have the cause.'

  - name: a queue is not told that is paused, busy, limited by its rate, runs long jobs, or was away for a moment
    interval: 1m
    input_series:
      - { series: 'muster_queue_jobs{queue="paused",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_unserved{queue="paused"}', values: '1x20' }
      - { series: 'muster_queue_paused{queue="paused"}', values: '1x20' }
      - { series: 'muster_queue_jobs{queue="busy",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_attempts_ended_total{queue="busy",outcome="completed"}', values: '0+9x20' }
      - { series: 'muster_queue_attempts_ended_total{queue="busy",outcome="refused"}', values: '0+9x20' }
      - { series: 'muster_queue_jobs{queue="limited",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_held_back{queue="limited"}', values: '1x20' }
      - { series: 'muster_queue_jobs{queue="long",state="waiting"}', values: '5x20' }
      - { series: 'muster_queue_jobs{queue="long",state="running"}', values: '0 0 0 1x17' }
      - { series: 'muster_queue_jobs{queue="empty",state="waiting"}', values: '0x20' }
      - { series: 'muster_queue_unserved{queue="empty"}', values: '0x20' }
      - { series: 'muster_queue_unreachable_seconds{queue="empty"}', values: '0 0 0 0 30 90 0x14' }
    alert_rule_test:
      - { eval_time: 5m, alertname: MusterQueueStandsStill, exp_alerts: [] }
      - { eval_time: 9m, alertname: MusterQueueStandsStill, exp_alerts: [] }
      - { eval_time: 18m, alertname: MusterQueueStandsStill, exp_alerts: [] }

  - name: jobs that fail for good are told, also the first one, but not attempts that are retried, and not old failures
    interval: 1m
    input_series:
      - { series: 'muster_queue_jobs{queue="first",state="failed"}', values: '0x19 1x10' }
      - { series: 'muster_queue_jobs_failed_total{queue="first"}', values: '_x20 1x10' }
      - { series: 'muster_queue_jobs{queue="many",state="failed"}', values: '10000x30' }
      - { series: 'muster_queue_jobs_failed_total{queue="many"}', values: '10000+1x30' }
      - { series: 'muster_queue_jobs{queue="old",state="failed"}', values: '3x30' }
      - { series: 'muster_queue_jobs_failed_total{queue="old"}', values: '3x30' }
      - { series: 'muster_queue_attempts_ended_total{queue="old",outcome="failed"}', values: '0+9x30' }
    alert_rule_test:
      - eval_time: 25m
        alertname: MusterQueueJobsFail
        exp_alerts:
          - exp_labels: { severity: ticket, queue: first }
            exp_annotations:
              summary: 'Jobs of the queue "first" have failed for good'
              description: '"muster queue NAME list --state failed" lists them with their errors.'
          - exp_labels: { severity: ticket, queue: many }
            exp_annotations:
              summary: 'Jobs of the queue "many" have failed for good'
              description: '"muster queue NAME list --state failed" lists them with their errors.'

  - name: a certificate is told a week before its end
    interval: 1m
    input_series:
      - { series: 'muster_certificate_expiry_timestamp_seconds{instance="a",certificate="own"}', values: '605100x10' }
    alert_rule_test:
      - { eval_time: 4m, alertname: MusterCertificateEnds, exp_alerts: [] }
      - eval_time: 6m
        alertname: MusterCertificateEnds
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a, certificate: own }
            exp_annotations:
              summary: The certificate "own" of a has less than a week left
              description: Renew it. After its end, open connections continue, but new ones fail.
