# Prometheus alerting rules for Holdfast. Use one job per cluster, with a scrape_interval of at most 15s: the ranges of
# one minute must span several scrapes. The thresholds are starting points.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNobodyServes
        # If all nodes are down, the series disappear. The second term matches jobs seen in the last day, including decommissioned
        # ones. The third fires if Prometheus has seen no cluster at all.
        expr: >-
          sum by (job) (holdfast_raft_is_serving) == 0
          or (count by (job) (last_over_time(holdfast_raft_is_serving[1d])) unless count by (job) (holdfast_raft_is_serving))
          or absent(last_over_time(holdfast_raft_is_serving[1d]))
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: no leader. Locks cannot be granted or renewed. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastnobodyserves
      - alert: HoldfastCertificateEnds
        expr: >-
          holdfast_tls_expiry_timestamp_seconds - time() < 21 * 86400
          unless holdfast_tls_expiry_timestamp_seconds - time()
          > (holdfast_tls_expiry_timestamp_seconds - holdfast_tls_start_timestamp_seconds) / 6
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: its {{ $labels.certificate }} certificate expires in {{ $value | humanizeDuration }}. Run `holdfast cluster status`."
          runbook: docs/operations/runbooks.md#holdfastcertificateends
      - alert: HoldfastMemberUnreachable
        expr: max by (job, member) (holdfast_raft_peer_up) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.member }} is unreachable. Fault tolerance is reduced. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastmemberunreachable
      - alert: HoldfastMemberUnhealthy
        expr: holdfast_member_problem{problem!="cpu-short"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the node is running but unhealthy: {{ $labels.problem }}. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastmemberunhealthy
      - alert: HoldfastIssuerFailing
        expr: holdfast_issuer_up == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: cannot fetch the signing keys of {{ $labels.issuer }}. Run `holdfast cluster status`."
          runbook: docs/operations/runbooks.md#holdfastissuerfailing
      - alert: HoldfastMembersDisagree
        expr: sum by (job) (increase(holdfast_state_disagreements_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: members computed different states from the same log. Run `holdfast cluster status`."
          runbook: docs/operations/runbooks.md#holdfastmembersdisagree
      - alert: HoldfastManyElections
        # A rolling restart causes up to one per node.
        expr: sum by (job) (increase(holdfast_raft_role_changes_total{role="leader"}[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: leadership changed {{ $value | humanize }} times in 15 minutes. Run `holdfast top`."
          runbook: docs/operations/runbooks.md#holdfastmanyelections
      - alert: HoldfastSlowDisk
        # The default election timeout is 750 ms; heartbeats do not wait for a write, but responses do.
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(holdfast_storage_write_seconds_bucket[5m]))) > 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: p99 write latency, including fsync, is {{ $value | humanizeDuration }}. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastslowdisk
      - alert: HoldfastFollowerLags
        expr: max by (job, member) (holdfast_raft_peer_lag_entries) > 20000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.member }} is {{ $value | humanize }} entries behind. Run `holdfast cluster status`."
          runbook: docs/operations/runbooks.md#holdfastfollowerlags
      - alert: HoldfastLogGrows
        # Half the default node.logBytes. Snapshots normally keep the log far smaller.
        expr: holdfast_raft_log_bytes > 512 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the Raft log is {{ $value | humanize1024 }}B. At node.logBytes new claims are rejected. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastloggrows
      - alert: HoldfastSnapshotsFail
        expr: sum by (job, instance) (increase(holdfast_snapshots_total{result="dropped"}[1h])) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: snapshots keep failing. See snapshot-dropped in its log. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastsnapshotsfail
      - alert: HoldfastBackupOverdue
        # For daily backups. A restart resets the gauge to 0, hence the range. The last term excludes decommissioned clusters.
        expr: >-
          time() - max by (job) (max_over_time(holdfast_last_backup_timestamp_seconds[25h])) > 25 * 3600
          and count by (job) (holdfast_last_backup_timestamp_seconds)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: no backup has been taken for over a day. Run `holdfast cluster backup holdfast.backup`."
          runbook: docs/operations/runbooks.md#holdfastbackupoverdue
      - alert: HoldfastProcessStalls
        expr: sum by (job, instance) (increase(holdfast_late_ticks_total[10m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the process stalls repeatedly. Check for CPU contention or low memory. Run `holdfast top`."
          runbook: docs/operations/runbooks.md#holdfastprocessstalls
      - alert: HoldfastLeaderShortOfCpu
        # The range bridges failed scrapes and a change of leader. The access token is not a label, which would restart the alert.
        expr: max by (job) (max_over_time(holdfast_member_problem{problem="cpu-short"}[1m])) == 1
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.job }}: the leader is short of CPU time.
            {{- with printf "holdfast_leader_top_token_ratio{job=%q}" $labels.job | query }}
            Access token {{ first . | label "token" }} sends {{ first . | value | humanizePercentage }} of the requests.
            {{- end }} Give the nodes more CPU time, or reduce the load. Run `holdfast why`.
          runbook: docs/operations/runbooks.md#holdfastleadershortofcpu
      - alert: HoldfastConnectionsFull
        expr: holdfast_client_connections > 0.9 * holdfast_client_connections_max
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} clients are connected. At node.connections new ones are rejected. Run `holdfast session ls`."
          runbook: docs/operations/runbooks.md#holdfastconnectionsfull
      - alert: HoldfastMemoryFills
        # An access token can be rejected from 90% on. There is no delay, because a leak can be fast.
        # Unlike holdfast_state_used_bytes, the sum counts ended claims, ended sessions and notes in full.
        expr: >-
          max by (job) (
            sum by (job, instance) (holdfast_state_bytes{kind!="reclaimable"})
            / max by (job, instance) (holdfast_state_used_bytes_max)
          ) > 0.75
          or max by (job) (holdfast_metadata_characters / holdfast_metadata_characters_max) > 0.75
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of the memory budget is in use. New claims may soon be rejected. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastmemoryfills
      - alert: HoldfastRefusesForLimits
        expr: sum by (job, code) (rate(holdfast_limit_rejections_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanize }} requests per second are rejected with {{ $labels.code }}. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastrefusesforlimits
      - alert: HoldfastSessionsExpire
        # Tune this to your workload. Clients that shut down cleanly close their sessions.
        expr: max by (job) (increase(holdfast_sessions_ended_total{reason="expired"}[10m])) > 50
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanize }} sessions expired in ten minutes: clients are crashing or failing to renew. Run `holdfast history --failed --since 15m`."
          runbook: docs/operations/runbooks.md#holdfastsessionsexpire
      - alert: HoldfastWaitsLong
        # Set this above your longest critical section.
        expr: max by (job) (holdfast_longest_wait_seconds) > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a claim has waited for {{ $value | humanizeDuration }}. The holder may be stuck. Run `holdfast why`."
          runbook: docs/operations/runbooks.md#holdfastwaitslong
      - alert: HoldfastJobFailing
        # Nodes without a leader may be outdated. The second term covers jobs whose names Prometheus may not read.
        # The last term keeps a firing alert through an outage, until a node has had a leader for a minute.
        expr: >-
          max by (job, lock) (holdfast_job_failures and on (job, instance) max_over_time(holdfast_raft_has_leader[1m]) == 1) > 0
          or (min by (job) (holdfast_jobs{state="failing"}) > count by (job) (max by (job, lock) (holdfast_job_failures) > 0))
          or (min by (job) (holdfast_jobs{state="failing"}) > 0 unless on (job) holdfast_job_failures > 0)
          or (
            max by (job, lock) (ALERTS{alertname="HoldfastJobFailing", alertstate="firing"}) and on (job) up
            unless on (job) (min_over_time(holdfast_raft_has_leader[1m]) == 1 and on (job, instance) min_over_time(up[1m]) == 1)
          )
        # Leaves time for a retry to succeed.
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }}: {{ or $labels.lock "a job" }} did not succeed in its last run. Run `holdfast why{{ if match "^[0-9A-Za-z][0-9A-Za-z_./-]*$" $labels.lock }} {{ $labels.lock }}{{ end }}`.'
          runbook: docs/operations/runbooks.md#holdfastjobfailing
      - alert: HoldfastJobOverdue
        # The median outvotes a node that is outdated or has a wrong clock. The other terms are as above.
        expr: >-
          quantile by (job, lock) (0.5, holdfast_job_overdue) > 0
          or (quantile by (job) (0.5, holdfast_jobs{state="overdue"}) > quantile by (job) (0.5, sum by (job, instance) (holdfast_job_overdue)))
          or (quantile by (job) (0.5, holdfast_jobs{state="overdue"}) > 0 unless on (job) holdfast_job_overdue)
          or (
            max by (job, lock) (ALERTS{alertname="HoldfastJobOverdue", alertstate="firing"}) and on (job) up
            unless on (job) (min_over_time(holdfast_raft_has_leader[1m]) == 1 and on (job, instance) min_over_time(up[1m]) == 1)
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }}: {{ or $labels.lock "a job" }} is overdue: it has had no success for too long. Run `holdfast why{{ if match "^[0-9A-Za-z][0-9A-Za-z_./-]*$" $labels.lock }} {{ $labels.lock }}{{ end }}`.'
          runbook: docs/operations/runbooks.md#holdfastjoboverdue
