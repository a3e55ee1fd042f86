# Cases for `promtool test rules`. Time starts at 0, and there are 12 samples per hour.
rule_files: [../../docs/deploy/monitoring/alerts.yaml]
evaluation_interval: 5m
tests:
  - name: backups stop, and then resume on another node
    interval: 5m
    input_series:
      # A backup at hour 24, after which the node restarts.
      - series: holdfast_last_backup_timestamp_seconds{job="prod", instance="n1"}
        values: 0x287 86400x12 0x420
      # A backup at hour 55.
      - series: holdfast_last_backup_timestamp_seconds{job="prod", instance="n2"}
        values: 0x659 198000x60
    alert_rule_test:
      - { alertname: HoldfastBackupOverdue, eval_time: 49h30m, exp_alerts: [] }
      - alertname: HoldfastBackupOverdue
        eval_time: 50h30m
        exp_alerts: &overdue
          - exp_labels: { job: prod, severity: warning }
            exp_annotations:
              summary: "prod: no backup has been taken for over a day. Run `holdfast cluster backup holdfast.backup`."
              runbook: docs/operations/runbooks.md#holdfastbackupoverdue
      - { alertname: HoldfastBackupOverdue, eval_time: 54h, exp_alerts: *overdue }
      - { alertname: HoldfastBackupOverdue, eval_time: 55h10m, exp_alerts: [] }
  - name: a cluster is never backed up, and is then decommissioned
    interval: 5m
    input_series:
      - series: holdfast_last_backup_timestamp_seconds{job="prod", instance="n1"}
        values: 0x360
    alert_rule_test:
      - { alertname: HoldfastBackupOverdue, eval_time: 29h, exp_alerts: *overdue }
      - { alertname: HoldfastBackupOverdue, eval_time: 31h, exp_alerts: [] }
  - name: one node catches up after a restart, and another has a stalled disk
    interval: 5m
    input_series:
      - series: holdfast_member_problem{job="prod", instance="n1", problem="behind"}
        values: 0 1 0 0 0
      - series: holdfast_member_problem{job="prod", instance="n2", problem="disk-stalled"}
        values: 0 1 1 1 0
    alert_rule_test:
      - { alertname: HoldfastMemberUnhealthy, eval_time: 5m, exp_alerts: [] }
      - alertname: HoldfastMemberUnhealthy
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: prod, instance: n2, problem: disk-stalled, severity: warning }
            exp_annotations:
              summary: "n2: the node is running but unhealthy: disk-stalled. Run `holdfast why`."
              runbook: docs/operations/runbooks.md#holdfastmemberunhealthy
      - { alertname: HoldfastMemberUnhealthy, eval_time: 20m, exp_alerts: [] }
  - name: a node cannot fetch an issuer's keys
    interval: 5m
    input_series:
      - series: holdfast_issuer_up{job="prod", instance="n1", issuer="https://issuer.test"}
        values: 1 0 0 0 0
    alert_rule_test:
      - { alertname: HoldfastIssuerFailing, eval_time: 15m, exp_alerts: [] }
      - alertname: HoldfastIssuerFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: prod, instance: n1, issuer: "https://issuer.test", severity: warning }
            exp_annotations:
              summary: "n1: cannot fetch the signing keys of https://issuer.test. Run `holdfast cluster status`."
              runbook: docs/operations/runbooks.md#holdfastissuerfailing
  - name: a one-day certificate is not renewed
    interval: 5m
    input_series:
      - series: holdfast_tls_start_timestamp_seconds{instance="n1", certificate="member"}
        values: 0x288
      - series: holdfast_tls_expiry_timestamp_seconds{instance="n1", certificate="member"}
        values: 86400x288
    alert_rule_test:
      - { alertname: HoldfastCertificateEnds, eval_time: 19h, exp_alerts: [] }
      - alertname: HoldfastCertificateEnds
        eval_time: 21h
        exp_alerts:
          - exp_labels: { instance: n1, certificate: member, severity: warning }
            exp_annotations:
              summary: "n1: its member certificate expires in 3h 0m 0s. Run `holdfast cluster status`."
              runbook: docs/operations/runbooks.md#holdfastcertificateends
  - name: ended claims count in full toward the memory alert, unless they are reclaimable
    interval: 5m
    input_series:
      - series: holdfast_state_used_bytes_max{job="prod", instance="n1"}
        values: 100 100
      - series: holdfast_state_used_bytes{job="prod", instance="n1"}
        values: 50 50
      - series: holdfast_state_bytes{job="prod", instance="n1", kind="ended-claims"}
        values: 50 250
      - series: holdfast_state_bytes{job="prod", instance="n1", kind="reclaimable"}
        values: 50 6
    alert_rule_test:
      - { alertname: HoldfastMemoryFills, eval_time: 0m, exp_alerts: [] }
      - alertname: HoldfastMemoryFills
        eval_time: 5m
        exp_alerts:
          - exp_labels: { job: prod, severity: warning }
            exp_annotations:
              summary: "prod: 250% of the memory budget is in use. New claims may soon be rejected. Run `holdfast why`."
              runbook: docs/operations/runbooks.md#holdfastmemoryfills
  - name: the rejections of all limits and nodes add up
    interval: 1m
    input_series:
      - series: holdfast_limit_rejections_total{job="prod", instance="n1", code="quota", limit="sessions"}
        values: 0+60x15
      - series: holdfast_limit_rejections_total{job="prod", instance="n1", code="quota", limit="claims"}
        values: 0+120x15
      - series: holdfast_limit_rejections_total{job="prod", instance="n2", code="quota", limit="claims"}
        values: 0+240x15
    alert_rule_test:
      - alertname: HoldfastRefusesForLimits
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: prod, code: quota, severity: warning }
            exp_annotations:
              summary: "prod: 7 requests per second are rejected with quota. Run `holdfast why`."
              runbook: docs/operations/runbooks.md#holdfastrefusesforlimits
      - { alertname: HoldfastRefusesForLimits, eval_time: 25m, exp_alerts: [] }
  - name: a quick retry fires no job alert, and an outage resolves none
    interval: 1m
    input_series:
      # The node is down from minute 18 to 27. The job succeeds at minute 38.
      - series: up{job="prod", instance="n1"}
        values: 1x17 0x9 1x20
      - series: holdfast_raft_has_leader{job="prod", instance="n1"}
        values: 1x17 stale _x9 1x20
      - series: holdfast_job_failures{job="prod", instance="n1", lock="backup"}
        values: 1x17 stale _x9 1x9 0x10
      - series: holdfast_job_overdue{job="prod", instance="n1", lock="backup"}
        values: 1x17 stale _x9 1x9 0x10
      - series: holdfast_job_failures{job="prod", instance="n1", lock="retried"}
        values: 1x7 0x9 stale
    alert_rule_test:
      - { alertname: HoldfastJobFailing, eval_time: 5m, exp_alerts: [] }
      - alertname: HoldfastJobFailing
        eval_time: 10m
        exp_alerts: &failing
          - exp_labels: { job: prod, lock: backup, severity: warning }
            exp_annotations:
              summary: "prod: backup did not succeed in its last run. Run `holdfast why backup`."
              runbook: docs/operations/runbooks.md#holdfastjobfailing
      - { alertname: HoldfastJobFailing, eval_time: 25m, exp_alerts: *failing }
      - { alertname: HoldfastJobFailing, eval_time: 30m, exp_alerts: *failing }
      - { alertname: HoldfastJobFailing, eval_time: 40m, exp_alerts: [] }
      - alertname: HoldfastJobOverdue
        eval_time: 25m
        exp_alerts: &late
          - exp_labels: { job: prod, lock: backup, severity: warning }
            exp_annotations:
              summary: "prod: backup is overdue: it has had no success for too long. Run `holdfast why backup`."
              runbook: docs/operations/runbooks.md#holdfastjoboverdue
      - { alertname: HoldfastJobOverdue, eval_time: 30m, exp_alerts: *late }
      - { alertname: HoldfastJobOverdue, eval_time: 40m, exp_alerts: [] }
  - name: one wrong clock neither silences nor fires the overdue alert
    interval: 5m
    input_series:
      - series: holdfast_job_overdue{job="prod", instance="n1", lock="backup"}
        values: 0 0 1 1
      - series: holdfast_job_overdue{job="prod", instance="n2", lock="backup"}
        values: 0 0 1 1
      - series: holdfast_job_overdue{job="prod", instance="n3", lock="backup"}
        values: 1 1 0 0
    alert_rule_test:
      - { alertname: HoldfastJobOverdue, eval_time: 5m, exp_alerts: [] }
      - { alertname: HoldfastJobOverdue, eval_time: 15m, exp_alerts: *late }
  - name: the leader is short of CPU time, across a change of leader and of the top access token
    interval: 1m
    input_series:
      - series: holdfast_member_problem{job="prod", instance="n1", problem="cpu-short"}
        values: 0x3 1x7 0x18
      - series: holdfast_member_problem{job="prod", instance="n2", problem="cpu-short"}
        values: 0x11 1x5 0x12
      - series: holdfast_leader_top_token_ratio{job="prod", instance="n1", token="web"}
        values: _x4 0.87x7 stale
      - series: holdfast_leader_top_token_ratio{job="test", instance="t1", token="ci"}
        values: 1x30
    alert_rule_test:
      - { alertname: HoldfastLeaderShortOfCpu, eval_time: 5m, exp_alerts: [] }
      - alertname: HoldfastLeaderShortOfCpu
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: prod, severity: warning }
            exp_annotations:
              summary: "prod: the leader is short of CPU time. Access token web sends 87% of the requests. Give the nodes more CPU time, or reduce the load. Run `holdfast why`."
              runbook: docs/operations/runbooks.md#holdfastleadershortofcpu
      - { alertname: HoldfastMemberUnhealthy, eval_time: 10m, exp_alerts: [] }
      - alertname: HoldfastLeaderShortOfCpu
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: prod, severity: warning }
            exp_annotations:
              summary: "prod: the leader is short of CPU time. Give the nodes more CPU time, or reduce the load. Run `holdfast why`."
              runbook: docs/operations/runbooks.md#holdfastleadershortofcpu
      - { alertname: HoldfastLeaderShortOfCpu, eval_time: 20m, exp_alerts: [] }
