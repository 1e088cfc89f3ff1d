# Unit tests of the alerts. Run them with: promtool test rules postraft.rules.test.yml
#
# Each test lists all alerts that fire at a given time. It queries the series ALERTS, so that it does not depend on the wording of
# the annotations.
rule_files: [postraft.rules.yml]
evaluation_interval: 1m
tests:
  - name: a busy, healthy cluster whose nodes are scraped 15 and 45 seconds after the leader
    interval: 1m
    input_series:
      - series: 'up{job="postraft", instance="mx1"}'
        values: 1x20
      - series: 'postraft_ready{job="postraft", instance="mx1"}'
        values: 1x20
      - series: 'postraft_raft_leader_known{job="postraft", instance="mx1"}'
        values: 1x20
      - series: 'postraft_staleness_seconds{job="postraft", instance="mx1"}'
        values: 0x20
      - series: 'postraft_members{job="postraft", instance="mx1", state="failed"}'
        values: 0x20
      - series: 'postraft_raft_voters{job="postraft", instance="mx1"}'
        values: 3x20
      - series: 'postraft_raft_voters_wanted{job="postraft", instance="mx1"}'
        values: 3x20
      - series: 'postraft_behind_entries{job="postraft", instance="mx1"}'
        values: 20x20
      - series: 'postraft_tables_index{job="postraft", instance="mx1"}'
        values: 0+60000x20
      - series: 'postraft_tables_index{job="postraft", instance="mx2"}'
        values: 15000+60000x20
      - series: 'postraft_tables_index{job="postraft", instance="mx3"}'
        values: 45000+60000x20
      - series: 'postraft_events_total{job="postraft", instance="mx1", event="election"}'
        values: 1x20
      - series: 'postraft_events_total{job="postraft", instance="mx1", event="healed"}'
        values: 1x20
      - series: 'postraft_build_info{job="postraft", instance="mx1", version="1.0.0"}'
        values: 1x20
      - series: 'postraft_denials_total{job="postraft", instance="mx1", service="proxymap", table="t"}'
        values: 3x20
      - series: 'postraft_warnings{job="postraft", instance="mx1"}'
        values: 0x20
    promql_expr_test:
      - expr: &firing 'group by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: a node has stopped applying entries, and does not know it
    interval: 1m
    input_series:
      - series: 'postraft_behind_entries{job="postraft", instance="mx2"}'
        values: 0x20
      - series: 'postraft_tables_index{job="postraft", instance="mx1"}'
        values: 0+6000x20
      - series: 'postraft_tables_index{job="postraft", instance="mx2"}'
        values: 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftBehind", instance="mx2"}', value: 1}

  - name: a node knows that it is behind
    interval: 1m
    input_series:
      - series: 'postraft_behind_entries{job="postraft", instance="mx1"}'
        values: 5000x10
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PostraftBehind", instance="mx1"}', value: 1}

  - name: two clusters are not compared with each other
    interval: 1m
    input_series:
      - series: 'postraft_tables_index{job="postraft", instance="mx1", cluster="a"}'
        values: 0+6000x20
      - series: 'postraft_tables_index{job="postraft", instance="mx2", cluster="b"}'
        values: 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: nodes restart themselves, and are not scraped meanwhile
    interval: 1m
    input_series:
      - series: 'postraft_events_total{job="postraft", instance="mx1", event="transfer_stuck"}'
        values: 0x4 stale 1x70
      - series: 'postraft_events_total{job="postraft", instance="mx2", event="snapshot_loop"}'
        values: 0x4 stale 1x70
      - series: 'postraft_events_total{job="postraft", instance="mx3", event="healed"}'
        values: 1x4 stale 2x70
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="PostraftRestartedItself", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftRestartedItself", instance="mx2"}', value: 1}
          - {labels: '{alertname="PostraftRestartedItself", instance="mx3"}', value: 1}
      - expr: *firing
        eval_time: 70m
        exp_samples: []

  - name: an agent is down, and another is not ready
    interval: 1m
    input_series:
      - series: 'up{job="postraft", instance="mx1"}'
        values: 0x5
      - series: 'postraft_ready{job="postraft", instance="mx2"}'
        values: 0x5
      - series: 'up{job="node", instance="mx3"}'
        values: 0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PostraftDown", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftNotReady", instance="mx2"}', value: 1}

  - name: Postfix does not reach its agent
    interval: 1m
    input_series:
      - series: 'postraft_postfix_disconnected{job="postraft", instance="mx1"}'
        values: 1x5
      - series: 'postraft_postfix_disconnected{job="postraft", instance="mx2"}'
        values: 0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="PostraftPostfixDisconnected", instance="mx1"}', value: 1}

  - name: one node has lost contact with the leader
    interval: 1m
    input_series:
      - series: 'postraft_raft_leader_known{job="postraft", instance="mx1"}'
        values: 0x10
      - series: 'postraft_raft_leader_known{job="postraft", instance="mx2"}'
        values: 1x10
      - series: 'postraft_staleness_seconds{job="postraft", instance="mx1"}'
        values: 0+60x10
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="PostraftStale", instance="mx1"}', value: 1}

  - name: quorum is lost
    interval: 1m
    input_series:
      - series: 'postraft_raft_leader_known{job="postraft", instance="mx1"}'
        values: 0x10
      - series: 'postraft_members{job="postraft", instance="mx1", state="failed"}'
        values: 2x10
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="PostraftNoLeader"}', value: 1}
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PostraftNoLeader"}', value: 1}
          - {labels: '{alertname="PostraftMemberFailed"}', value: 1}

  - name: a member has a fault, and cannot become a voter
    interval: 1m
    input_series:
      - series: 'postraft_alarms{job="postraft", instance="mx1"}'
        values: 1x20
      - series: 'postraft_raft_voters{job="postraft", instance="mx1"}'
        values: 2x20
      - series: 'postraft_raft_voters_wanted{job="postraft", instance="mx1"}'
        values: 3x20
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="PostraftMemberFault", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftVotersMissing", instance="mx1"}', value: 1}

  - name: tables differ, and a stranger connects
    interval: 1m
    input_series:
      - series: 'postraft_events_total{job="postraft", instance="mx1", event="digest_mismatch"}'
        values: 0 0 1 1
      - series: 'postraft_events_total{job="postraft", instance="mx2", event="stranger"}'
        values: 0 0 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PostraftNodeDiffers", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftStrangers", instance="mx2"}', value: 1}

  - name: one disk fails, and slow ones cause elections
    interval: 1m
    input_series:
      - series: 'postraft_disk_failing{job="postraft", instance="mx1"}'
        values: 1x10
      - series: 'postraft_events_total{job="postraft", instance="mx2", event="disk_slow"}'
        values: 0+1x10
      - series: 'postraft_events_total{job="postraft", instance="mx2", event="election"}'
        values: 0+1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftDiskFailing", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftDiskSlow", instance="mx2"}', value: 1}
          - {labels: '{alertname="PostraftElections"}', value: 1}

  - name: writes and lookups get RETRY
    interval: 1m
    input_series:
      - series: 'postraft_updates_total{job="postraft", instance="mx1", service="proxymap", table="t", result="retry"}'
        values: 0+5x10
      - series: 'postraft_deletes_total{job="postraft", instance="mx1", service="proxymap", table="t", result="retry"}'
        values: 0x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx2", service="proxymap", table="t", result="retry"}'
        values: 0+5x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftWriteRetries", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftLookupRetries", instance="mx2"}', value: 1}

  - name: a failing source raises one alert for all relays, after five minutes
    interval: 1m
    input_series:
      - series: 'postraft_table_stale_seconds{job="postraft", instance="mx1", table="t", reason="its source fails on mx1"}'
        values: 0+60x10
      - series: 'postraft_table_stale_seconds{job="postraft", instance="mx2", table="t", reason="its source fails on mx1"}'
        values: 0+60x10
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftTableStale"}', value: 1}

  - name: lookups get RETRY, and are scraped every two minutes
    interval: 2m
    input_series:
      - series: 'postraft_lookups_total{job="postraft", instance="mx2", service="proxymap", table="t", result="retry"}'
        values: 0+5x10
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="PostraftLookupRetries", instance="mx2"}', value: 1}

  - name: unknown recipients are deferred by healthy tables, beside two that have a fault
    interval: 1m
    input_series:
      - series: 'postraft_table_stale_seconds{job="postraft", instance="mx1", table="aliases", reason="its source fails on mx1"}'
        values: 0+10x10 stale
      - series: 'postraft_fallback_active{job="postraft", instance="mx2", table="mysql:/etc/postfix/boxes.cf"}'
        values: 1x10 0x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="healthy", result="retry"}'
        values: 0+5x10 50x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="healthy", result="miss"}'
        values: 0+20x20
      - series: 'postraft_lookups_total{job="postraft", instance="mx2", table="healthy", result="retry"}'
        values: 0+5x10 50x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx2", table="healthy", result="miss"}'
        values: 0+20x20
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="too_old", result="retry"}'
        values: 0+5x10 50x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="too_old", result="miss"}'
        values: 7x20
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="slow", result="retry"}'
        values: 0+5x10 50x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", table="slow", result="miss"}'
        values: 0+20x20
      - series: 'postraft_table_rule_limit_exceeded_total{job="postraft", instance="mx1", table="slow", line="2"}'
        values: 0+5x10 50x10
    promql_expr_test:
      - expr: 'group by (instance, table) (max_over_time(ALERTS{alertname="PostraftLookupRetries", alertstate="firing"}[20m]))'
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="mx1", table="too_old"}', value: 1}
          - {labels: '{instance="mx1", table="slow"}', value: 1}

  - name: a missing table raises only one alert
    interval: 1m
    input_series:
      - series: 'postraft_table_missing{job="postraft", instance="mx1", table="t"}'
        values: 1x10
      - series: 'postraft_lookups_total{job="postraft", instance="mx1", service="proxymap", table="t", result="retry"}'
        values: 0+5x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftTableMissing", instance="mx1"}', value: 1}

  - name: the first request for a table is denied, and a later one on another relay
    interval: 1m
    input_series:
      - series: 'postraft_build_info{job="postraft", instance="mx1", version="1.0.0"}'
        values: 1x30
      - series: 'postraft_denials_total{job="postraft", instance="mx1", service="proxymap", table="t"}'
        values: _x15 1x15
      - series: 'postraft_denials_total{job="postraft", instance="mx2", service="proxymap", table="t"}'
        values: 0x14 1x15
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="PostraftDenials", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftDenials", instance="mx2"}', value: 1}
      - expr: *firing
        eval_time: 30m
        exp_samples: []

  - name: a certificate expires in a day, and another in a year
    interval: 1m
    input_series:
      - series: 'postraft_certificate_expiry_timestamp_seconds{job="postraft", instance="mx1"}'
        values: 86400
      - series: 'postraft_certificate_expiry_timestamp_seconds{job="postraft", instance="mx2"}'
        values: 31536000
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="PostraftCertificateExpires", instance="mx1"}', value: 1}

  - name: automatic snapshots fail
    interval: 1m
    input_series:
      - series: 'postraft_snapshot_current_timestamp_seconds{job="postraft", instance="mx1"}'
        values: 0x20
      - series: 'postraft_snapshot_interval_seconds{job="postraft", instance="mx1"}'
        values: 120x20
      - series: 'postraft_tasks_failing{job="postraft", instance="mx1", setting="snapshot_dir"}'
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PostraftTaskFails", instance="mx1"}', value: 1}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="PostraftTaskFails", instance="mx1"}', value: 1}
          - {labels: '{alertname="PostraftSnapshotTooOld", instance="mx1"}', value: 1}

  - name: one clock is an hour slow, and another two seconds fast
    interval: 1m
    input_series:
      - series: 'postraft_clock_offset_seconds{job="postraft", instance="mx1"}'
        values: -3600x10
      - series: 'postraft_clock_offset_seconds{job="postraft", instance="mx2"}'
        values: 2x10
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PostraftClockWrong", instance="mx1"}', value: 1}

  - name: mx1 has a warning for five minutes, and mx2 only during a restart
    interval: 1m
    input_series:
      - series: 'postraft_warnings{job="postraft", instance="mx1"}'
        values: 1x4 0x5
      - series: 'postraft_warnings{job="postraft", instance="mx2"}'
        values: 0x2 2x1 0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="PostraftWarnings", instance="mx1"}', value: 1}
      - expr: *firing
        eval_time: 6m
        exp_samples: []

  # This alert fires after a day, which would take long to evaluate.
  - name: an upgrade is left unfinished
    interval: 1m
    input_series:
      - series: 'postraft_build_info{job="postraft", instance="mx1", version="1.9.0"}'
        values: 1x10
      - series: 'postraft_build_info{job="postraft", instance="mx2", version="1.10.0"}'
        values: 1x10
    promql_expr_test:
      - expr: 'group by (alertname, alertstate) (ALERTS)'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PostraftVersionsDiffer", alertstate="pending"}', value: 1}
