# Alerts on the metrics of postraft agents, see postraft-metrics(7). They expect each agent as an instance of the job
# "postraft":
#
#   scrape_configs:
#     - job_name: postraft
#       static_configs:
#         - targets: [mx1.example.com:7952, mx2.example.com:7952, mx3.example.com:7952]
#   rule_files:
#     - /usr/local/share/postraft/prometheus/postraft.rules.yml
#
# The agents listen on loopback unless http says otherwise. Where there are several clusters, give the targets of each
# a label (such as cluster: NAME): what compares nodes compares those that have all labels but instance in common.
# Severity critical: mail is deferred, or will be with the next failure. Severity warning: somebody should look today.
groups:
  - name: postraft
    rules:
      - alert: PostraftDown
        expr: up{job="postraft"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No agent answers on {{ $labels.instance }}'
          description: 'Mail that needs a raft table is deferred on that host. Look there: systemctl status postraft.'

      - alert: PostraftNotReady
        expr: postraft_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Lookups on {{ $labels.instance }} get RETRY'
          description: 'Mail is deferred on that host. postraft status there, or /readyz, says why.'

      - alert: PostraftNoLeader
        expr: max without (instance) (postraft_raft_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster has no leader'
          description: 'Lookups go on, changes get RETRY. A majority of the voters has to be up and reach each other: postraft members.'

      - alert: PostraftStale
        expr: postraft_staleness_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has not heard of a leader for {{ $value | humanizeDuration }}'
          description: 'It answers lookups from tables that grow old. With max_staleness it will answer RETRY.'

      - alert: PostraftMemberFailed
        expr: max without (instance) (postraft_members{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} members do not answer'
          description: 'postraft members says which. One that will not come back: postraft remove NAME.'

      - alert: PostraftMemberFault
        expr: postraft_alarms > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} members have a fault'
          description: 'postraft members names them and says what to do.'

      - alert: PostraftVotersMissing
        expr: postraft_raft_voters < postraft_raft_voters_wanted
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'There are fewer voters than the cluster keeps'
          description: 'A member that stands by is not made a voter: it does not do well. See postraft members and its log.'

      - alert: PostraftNodeDiffers
        expr: increase(postraft_events_total{event="digest_mismatch"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'The tables of a node differ from those of the majority'
          description: 'The leader tells it to take them again. postraft status on {{ $labels.instance }} names it. Keep its log: this must not happen.'

      - alert: PostraftRestartedItself
        expr: increase(postraft_events_total{event=~"transfer_stuck|snapshot_loop|healed"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has begun anew because of {{ $labels.event }}'
          description: 'It mends itself. See its log for why.'

      - alert: PostraftDiskFailing
        expr: postraft_disk_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} fails'
          description: 'The node cannot write to its data directory: perhaps the file system is full. It does not lead until it can.'

      - alert: PostraftDiskSlow
        expr: increase(postraft_events_total{event=~"disk_slow|disk_stuck"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} is too slow for a leader'

      - alert: PostraftBehind
        expr: postraft_behind_entries > 1000 or (max without (instance) (postraft_tables_index) - ignoring (instance) group_right () postraft_tables_index) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is {{ $value }} entries behind'
          description: 'It answers lookups from tables that are not the newest.'

      - alert: PostraftElections
        expr: sum without (instance) (increase(postraft_events_total{event="election"}[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: 'Leaders change often'
          description: 'Slow disks, a slow network or starved hosts are the usual reasons; for a wide area see heartbeat_timeout.'

      - alert: PostraftWriteRetries
        expr: sum by (instance) (rate(postraft_updates_total{result="retry"}[5m]) + rate(postraft_deletes_total{result="retry"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Changes by Postfix on {{ $labels.instance }} get RETRY'

      - alert: PostraftTableMissing
        expr: postraft_table_missing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Postfix on {{ $labels.instance }} asks for table {{ $labels.table }}, which does not exist: mail is deferred'
          description: 'postraft status there says how to get the table. The alert ends when it exists, or an hour after the last request.'

      - alert: PostraftLookupRetries
        expr: sum by (instance, table) (rate(postraft_lookups_total{result="retry"}[5m])) > 0 unless on (instance, table) postraft_table_missing
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Lookups in table {{ $labels.table }} on {{ $labels.instance }} get RETRY: mail is deferred'
          description: 'postraft status there says why.'

      - alert: PostraftDenials
        expr: increase(postraft_denials_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Postfix on {{ $labels.instance }} asks service {{ $labels.service }} for a table that is not approved'
          description: 'The mail log names the table and the parameter of main.cf to add it to.'

      - alert: PostraftStrangers
        expr: increase(postraft_events_total{event="stranger"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Somebody without the secret of the cluster, or with a certificate of no use, connects to {{ $labels.instance }}'
          description: 'A host with another secret_file, or a stranger. The log of the agent says from where.'

      - alert: PostraftCertificateExpires
        expr: postraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}'
          description: 'Renew the files, then: systemctl reload postraft.'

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
          summary: 'What {{ $labels.setting }} asks for fails on {{ $labels.instance }}'
          description: 'postraft status there says why, and what to do.'

      - alert: PostraftVersionsDiffer
        expr: count without (instance, version, goversion) (count without (instance, goversion) (postraft_build_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: 'The nodes run {{ $value }} versions of postraft'
