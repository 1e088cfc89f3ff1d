package monitor

import (
	"slices"
	"strconv"
	"time"

	"postraft/ops/api"
	"postraft/proxy/proxystats"
)

// This file declares each metric of the agent once. Their names and labels are a public interface, and "make docs" copies
// their help texts into postraft-metrics(7).

// taskSettings are the settings for which tasks_failing is reported, even when it is zero.
var taskSettings = []string{
	"advertise", "api", "config", "data_dir", "mirror", "proxymap_socket", "proxywrite_socket",
	"snapshot_dir", "source", "syslog", "tls_cert", "watch_file",
}

// writeRaftMetrics reports the node's view of the cluster.
func writeRaftMetrics(w metricWriter, status api.Status) {
	for _, state := range []string{"leader", "follower", "candidate"} {
		w.flag("raft_state", "1 for the state of this node: leader, follower or candidate.",
			status.State == state, label{"state", state})
	}
	w.gauge("raft_term", "Raft term, which increases with each election.", float64(status.Term))
	w.flag("raft_leader_known", "1 if this node knows a leader.", status.Leader != "")
	w.gauge("raft_commit_index", "Index of the last log entry that this node knows to be committed.", float64(status.CommitIndex))
	w.gauge("raft_last_log_index", "Index of the last entry in this node's log.", float64(status.LastLogIndex))
	w.gauge("raft_voters", "Number of voters in the cluster.", float64(len(status.Voters)))
	w.gauge("raft_voters_wanted", "Target number of voters, capped at the number of members that may vote.",
		float64(status.VotersWanted))

	const membersHelp = "Members of the cluster by state: alive or failed."
	w.gauge("members", membersHelp, float64(len(status.Alive)), label{"state", "alive"})
	w.gauge("members", membersHelp, float64(len(status.Failed)), label{"state", "failed"})
	w.gauge("clock_offset_seconds", "How far the clock of this host is ahead of the time on which the voters agree.", status.ClockOffset.Seconds())
	w.gauge("gossip_health_score", "How slow this host or its network appears to gossip, from 0 (healthy) to 8.", float64(status.GossipHealth))

	// Every node knows the faults, but only the leader reports them, so that they raise one alert.
	alarms := 0
	if status.State == "leader" {
		alarms = len(status.Faults)
	}
	w.gauge("alarms", "Number of members that the leader considers unhealthy; 0 on other nodes.", float64(alarms))
}

func writeNodeMetrics(w metricWriter, status api.Status) {
	w.flag("ready", "1 if this node has caught up with its cluster, and answers all lookups.", status.Ready)
	w.gauge("staleness_seconds", "Time since the last contact with a leader, or since the start if there was none; 0 on the leader.",
		status.Staleness.Seconds())
	w.gauge("warnings", "Number of warnings that postraft status shows.", float64(len(status.Warnings)))
	w.gauge("tables_index", "Index of the last log entry that this node has applied to its tables.", float64(status.AppliedIndex))
	w.gauge("behind_entries", "Committed entries that this node has not applied yet.", float64(status.Behind))
	for event, count := range status.Events {
		w.counter("events_total", "Notable events on this node, by kind.", count, label{"event", event})
	}

	w.flag("postfix_disconnected", "1 if a running Postfix instance needs raft tables, but its configuration does not lead to this agent.",
		slices.ContainsFunc(status.Postfix, api.PostfixState.NeedsRepair))

	w.flag("disk_failing", "1 while this node cannot write to its data directory.", status.Disk != nil)
	w.gauge("disk_write_seconds", "Age of the oldest write in progress.", status.DiskBusy.Seconds())
	w.gauge("disk_slowest_write_seconds", "Duration of the slowest write in the last ten seconds.", status.DiskSlowest.Seconds())
	if !status.Certificate.IsZero() {
		w.gauge("certificate_expiry_timestamp_seconds",
			"When this node's certificate, or one in its chain, expires. Only with tls_cert.",
			float64(status.Certificate.Unix()))
	}
}

func writeTaskMetrics(w metricWriter, status api.Status) {
	failing := map[string]int{}
	for _, warning := range status.TypedWarnings {
		failing[warning.Setting]++
	}
	for _, setting := range taskSettings {
		w.gauge("tasks_failing", "Background tasks that are failing, by the setting that configures them.",
			float64(failing[setting]), label{"setting", setting})
	}

	for _, source := range status.Sources {
		lastSync := source.Read
		if lastSync.IsZero() {
			lastSync = source.Since
		}
		w.gauge("source_age_seconds",
			"Time since a table was last synchronized from its source, or since this node became the leader. Only on the leader.",
			time.Since(lastSync).Seconds(), label{"table", source.Table})
	}
	if status.Snapshots != nil {
		writeSnapshotMetrics(w, *status.Snapshots)
	}
}

func writeSnapshotMetrics(w metricWriter, snapshots api.SnapshotState) {
	const totalHelp = "Automatic snapshots by result: saved or failed. Only with snapshot_dir."
	w.counter("snapshots_total", totalHelp, snapshots.Saved, label{"result", "saved"})
	w.counter("snapshots_total", totalHelp, snapshots.Failed, label{"result", "failed"})
	w.gauge("snapshot_interval_seconds", "Interval between automatic snapshots. Only with snapshot_dir.", snapshots.Every.Seconds())
	if snapshots.AgeSeconds != nil {
		w.gauge("snapshot_age_seconds",
			"Age of this node's newest automatic snapshot. None is saved while the tables are unchanged. Only with snapshot_dir.",
			*snapshots.AgeSeconds)
	}
	if !snapshots.Current.IsZero() {
		w.gauge("snapshot_current_timestamp_seconds",
			"When this node last knew its newest automatic snapshot to contain all changes. Only with snapshot_dir.",
			float64(snapshots.Current.Unix()))
	}
}

func writeTableMetrics(w metricWriter, status api.Status) {
	w.gauge("tables_memory_bytes", "Estimated memory used by all tables.", float64(status.TableMemory.Taken))
	w.gauge("max_table_bytes", "Memory limit for all tables: the smallest limit of all voters.", float64(status.TableMemory.Limit))
	for _, name := range status.Missing {
		w.gauge("table_missing", "1 for a missing table that Postfix is configured to use, or has looked up within the last hour.", 1, label{"table", name})
	}
	for _, state := range status.StaleTables {
		w.gauge("table_stale_seconds", "Time for which a table may have lacked changes, with the reason. Only for stale tables.",
			time.Since(state.Since).Seconds(), label{"table", state.Table}, label{"reason", state.Reason})
	}
	for _, rule := range status.LimitedRules {
		w.counter("table_rule_limit_exceeded_total", "Lookups that exceeded the work limit at a rule of a pattern table.",
			rule.Lookups, label{"table", rule.Table}, label{"line", strconv.Itoa(rule.Line)})
	}

	for _, table := range status.Tables {
		tableLabel := label{"table", table.Name}
		w.gauge("table_entries", "Number of entries in a table.", float64(table.Entries), tableLabel)
		w.gauge("table_bytes", "Total size of the keys and values of a table.", float64(table.Bytes), tableLabel)
		w.gauge("table_version", "Number of the last change or restore of a table.", float64(table.Version), tableLabel)
		if !table.Settings.IsCache() {
			continue
		}
		w.counter("table_expired_entries_total", "Entries that have expired. Only for tables with max-entries or expire-after.",
			table.Expired, tableLabel)
		w.counter("table_evicted_entries_total", "Entries that were evicted. Only for tables with max-entries or expire-after.",
			table.Evicted, tableLabel)
	}
}

func writeProxymapMetrics(w metricWriter, counts proxystats.Counts) {
	w.histogram("lookup_duration_seconds", "Time from the arrival of a lookup to its reply.", counts.Lookup)
	w.histogram("write_duration_seconds", "Time from the arrival of an update or delete to its reply.", counts.Write)

	caches := counts.Caches
	w.counter("cache_buffered_writes_total", "Writes of verify(8) and postscreen(8) that the local buffer has accepted.", caches.Buffered)
	w.counter("cache_dropped_writes_total", "Buffered writes that were discarded because the buffer was full.", caches.Dropped)
	w.gauge("cache_waiting_writes", "Buffered writes that the cluster has not committed yet.", float64(caches.Waiting))
	w.gauge("cache_buffer_bytes", "Estimated memory used by the buffer of cache writes.", float64(caches.Bytes))

	for _, service := range counts.Services {
		serviceLabel := label{"service", service.Name}
		w.gauge("proxymap_connections", "Open connections from Postfix processes.", float64(service.Open), serviceLabel)
		w.counter("proxymap_connections_total", "Total connections accepted from Postfix processes.", service.Connections, serviceLabel)
		w.counter("proxymap_malformed_requests_total", "Requests that could not be parsed.", service.Malformed, serviceLabel)

		const passedHelp = "Requests for non-raft tables that were forwarded to the stock proxymap, by result: answered or failed."
		w.counter("proxymap_local_requests_total", passedHelp, service.Passed, serviceLabel, label{"result", "answered"})
		w.counter("proxymap_local_requests_total", passedHelp, service.NotPassed, serviceLabel, label{"result", "failed"})

		for _, table := range service.Tables {
			writeRequestMetrics(w, serviceLabel, table)
		}
	}
}

func writeRequestMetrics(w metricWriter, serviceLabel label, table proxystats.TableCounts) {
	tableLabel := label{"table", table.Name}

	// okName and noKeyName are the label values for the statuses OK and NOKEY. An empty one omits the sample.
	writeResults := func(name, help string, results proxystats.Results, okName, noKeyName string) {
		w.counter(name, help, results.OK, serviceLabel, tableLabel, label{"result", okName})
		if noKeyName != "" {
			w.counter(name, help, results.NoKey, serviceLabel, tableLabel, label{"result", noKeyName})
		}
		w.counter(name, help, results.Retry, serviceLabel, tableLabel, label{"result", "retry"})
		w.counter(name, help, results.Config, serviceLabel, tableLabel, label{"result", "config"})
	}
	writeResults("lookups_total", "Lookups in raft tables, by result: hit, miss, retry, config.", table.Lookups, "hit", "miss")
	writeResults("updates_total", "Updates of raft tables, by result: ok, retry, config.", table.Updates, "ok", "")
	writeResults("deletes_total", "Deletes in raft tables, by result: ok, miss, retry, config.", table.Deletes, "ok", "miss")
	writeResults("sequences_total", "Sequence requests on raft tables, by result: ok, end, retry, config.", table.Sequences, "ok", "end")

	w.counter("denials_total", "Requests denied because the table is not approved for the service, or the service is read-only.",
		table.Denied, serviceLabel, tableLabel)
}

func writeFallbackMetrics(w metricWriter, states []api.FallbackState) {
	for _, state := range states {
		table := label{"table", state.Table}
		canAnswer := state.Ready && !state.Distrusted && !state.Behind
		w.flag("fallback_ready", "1 if the fallback copy of a Postfix table can answer.", canAnswer, table)
		w.flag("fallback_complete", "1 if a fallback copy can answer any key, and not only those in the database.", state.Ready && state.Incomplete == "", table)
		w.flag("fallback_active", "1 if the last lookup in a table has found its server failing.", !state.FailingSince.IsZero(), table)

		const lookupsHelp = "Lookups that needed a fallback copy, by result: answered or deferred."
		w.counter("fallback_lookups_total", lookupsHelp, state.Answered, table, label{"result", "answered"})
		w.counter("fallback_lookups_total", lookupsHelp, state.Deferred, table, label{"result", "deferred"})
	}
}
