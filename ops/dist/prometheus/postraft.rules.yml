# Alerts on the metrics of postraft agents. For the remedies, see ALERTS in postraft-metrics(7).
# The rules expect each agent as an instance of the job "postraft":
#
#   scrape_configs:
#     - job_name: postraft
#       static_configs:
#         - targets: [mx1.example.com:7952, mx2.example.com:7952, mx3.example.com:7952]
#   rule_files:
#     - /usr/local/share/postraft/prometheus/postraft.rules.yml
#
# The agents listen on loopback unless the http setting is changed. With several clusters, give the targets of each
# a label such as "cluster: NAME". Rules that compare nodes group them by all labels except instance.
# Severity critical: mail is deferred, or will be with the next failure. Severity warning: investigate within a day.
groups:
  - name: postraft
    rules:
      - alert: PostraftDown
        expr: up{job="postraft"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The agent on {{ $labels.instance }} is unreachable'
          description: 'That host gets no changes, and defers unknown recipients, or all mail if it has no standby. Run systemctl status postraft there.'

      - alert: PostraftNotReady
        expr: postraft_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has not caught up with its cluster'
          description: 'That host defers unknown recipients, or all mail if it has no usable tables. For the reason, run postraft status there or see /readyz.'

      - alert: PostraftPostfixDisconnected
        expr: postraft_postfix_disconnected == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The configuration of Postfix on {{ $labels.instance }} does not lead to its agent'
          description: 'Lookups do not reach the agent, or will not after the next reload. postraft status on that host shows the correction.'

      - alert: PostraftNoLeader
        expr: max without (instance) (postraft_raft_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster has no leader'
          description: 'Lookups continue, but writes fail until a quorum of voters is running and connected. Run postraft members. If the voters are lost permanently, see DISASTER RECOVERY in postraft-operations(7).'

      - alert: PostraftStale
        expr: postraft_staleness_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has had no contact with a leader for {{ $value | humanizeDuration }}'
          description: 'It accepts the recipients that it knows, and defers the others. If max_staleness is set, it defers all mail after that time.'

      - alert: PostraftMemberFailed
        expr: max without (instance) (postraft_members{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} members are unreachable'
          description: 'postraft members lists them. If one is permanently down, run postraft remove NAME.'

      - alert: PostraftMemberFault
        expr: postraft_alarms > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} members are unhealthy'
          description: 'postraft members lists them with the cause.'

      - alert: PostraftVotersMissing
        expr: postraft_raft_voters < postraft_raft_voters_wanted
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The cluster has fewer voters than configured'
          description: 'No non-voter is healthy enough to be promoted. See postraft members and the logs of the non-voters.'

      - alert: PostraftNodeDiffers
        expr: increase(postraft_events_total{event="digest_mismatch"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'The tables of a node differ from those of the majority'
          description: 'The leader makes it fetch the tables again. postraft status on {{ $labels.instance }} names the node. Keep its log: this indicates a bug or corruption.'

      - alert: PostraftRestartedItself
        expr: increase(postraft_events_total{event=~"transfer_stuck|snapshot_loop|healed"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has restarted its node because of {{ $labels.event }}'
          description: 'It recovers automatically. See its log for the cause.'

      - alert: PostraftDiskFailing
        expr: postraft_disk_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} is failing'
          description: 'The node cannot write to its data directory; the file system may be full. It cannot be the leader until that is fixed.'

      - alert: PostraftDiskSlow
        expr: increase(postraft_events_total{event=~"disk_slow|disk_stuck"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} is too slow for a leader'

      # Nodes are scraped at different moments, so a node is compared with where the others were two minutes ago. With a
      # scrape_interval of more than two minutes, raise the offset.
      - alert: PostraftBehind
        expr: postraft_behind_entries > 1000 or (max without (instance) (postraft_tables_index offset 2m) - ignoring (instance) group_right () postraft_tables_index) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is {{ $value }} entries behind'
          description: 'It serves lookups from tables that lack recent changes.'

      - alert: PostraftClockWrong
        expr: abs(postraft_clock_offset_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}'
          description: 'Check its time synchronization. If most voters are wrong, temporary entries and tokens end at the wrong time.'

      - alert: PostraftElections
        expr: sum without (instance) (increase(postraft_events_total{event="election"}[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: 'Leader elections are frequent'
          description: 'The usual causes are slow disks, a slow network or overloaded hosts. On a wide-area network, raise heartbeat_timeout.'

      # The range is shorter than "for", or one failure would last long enough to fire. irate() covers a scrape_interval of two minutes.
      - alert: PostraftWriteRetries
        expr: |
          sum by (instance) (rate(postraft_updates_total{result="retry"}[2m]) + rate(postraft_deletes_total{result="retry"}[2m])) > 0
          or sum by (instance) (irate(postraft_updates_total{result="retry"}[5m]) + irate(postraft_deletes_total{result="retry"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Writes by Postfix on {{ $labels.instance }} are failing temporarily'

      - alert: PostraftTableMissing
        expr: postraft_table_missing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Postfix on {{ $labels.instance }} looks up table {{ $labels.table }}, which does not exist: mail is deferred'
          description: 'postraft status there shows how to create or restore the table. The alert resolves when it exists, or an hour after the last request.'

      # All relays report a table whose source fails, so this fires once for each table. PostraftStale covers a node without a leader.
      - alert: PostraftTableStale
        expr: max without (instance, reason) (postraft_table_stale_seconds unless on (instance) postraft_staleness_seconds > 60) > 300
        labels: {severity: critical}
        annotations:
          summary: 'Table {{ $labels.table }} has been stale for {{ $value | humanizeDuration }}'
          description: 'Changes do not reach it, and mail for new recipients is deferred. For the reason, run postraft status.'

      # While any table of a relay is stale, or a fallback copy answers, a healthy table defers the last lookup for an unknown recipient.
      # That is expected, so the alert then fires only for a table that answers nothing else, or whose rule exceeds the work limit.
      # The ranges are as for PostraftWriteRetries.
      - alert: PostraftLookupRetries
        expr: |
          sum by (instance, table) (rate(postraft_lookups_total{result="retry"}[2m]) > 0 or irate(postraft_lookups_total{result="retry"}[5m]) > 0)
          unless on (instance, table) postraft_table_missing
          and on (instance, table) (
            sum by (instance, table) (irate(postraft_lookups_total{result=~"hit|miss"}[5m])) == 0
            or rate(postraft_table_rule_limit_exceeded_total[5m]) > 0
            or (postraft_lookups_total unless on (instance) (postraft_table_stale_seconds or postraft_fallback_active == 1))
          )
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Lookups in table {{ $labels.table }} on {{ $labels.instance }} are failing: mail is deferred'
          description: 'For the reason, run postraft status on that host.'

      # The series of a table appears with its first request, so increase() alone would miss the first denial.
      - alert: PostraftDenials
        expr: increase(postraft_denials_total[10m]) > 0 or ((postraft_denials_total > 0 unless postraft_denials_total offset 10m) and on (job, instance) postraft_build_info offset 10m)
        labels: {severity: warning}
        annotations:
          summary: 'Postfix on {{ $labels.instance }} requests a table that is not approved for the service {{ $labels.service }}'
          description: 'The mail log names the table and the parameter of main.cf to add it to.'

      - alert: PostraftStrangers
        expr: increase(postraft_events_total{event="stranger"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is rejecting connections with a wrong cluster secret or certificate'
          description: 'The peer is a misconfigured node or an unauthorized host. The log of the agent has its address.'

      - alert: PostraftCertificateExpires
        expr: postraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: 'Renew the certificate, then run systemctl reload postraft.'

      - alert: PostraftSnapshotTooOld
        expr: time() - postraft_snapshot_current_timestamp_seconds > 3 * postraft_snapshot_interval_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The newest automatic snapshot of {{ $labels.instance }} has been out of date for {{ $value | humanizeDuration }}'
          description: 'Run postraft status on that node: snapshot_dir may be full or not writable, or the node may have no leader.'

      - alert: PostraftTaskFails
        expr: postraft_tasks_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A background task for the setting {{ $labels.setting }} is failing on {{ $labels.instance }}'
          description: 'For the cause and the remedy, run postraft status on that host.'

      # Some warnings last only five minutes after their cause, so this alert must not wait that long.
      - alert: PostraftWarnings
        expr: postraft_warnings > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'postraft status on {{ $labels.instance }} shows {{ $value }} warnings'
          description: 'For their causes and remedies, run postraft status on that host or see /readyz.'

      - alert: PostraftVersionsDiffer
        expr: count without (instance, version, goversion) (count without (instance, goversion) (postraft_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'The nodes run {{ $value }} versions of postraft'
