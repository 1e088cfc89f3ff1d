package watch

import (
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"postraft/ops"
	"postraft/proxy"
)

// newRegistry returns a registry with all metrics. agent returns the current node, or nil if there is none.
func newRegistry(version string, agent func() Agent) *prometheus.Registry {
	r := prometheus.NewRegistry()
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "postraft_build_info", Help: "1, with the version of the program.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()},
	})
	build.Set(1)
	r.MustRegister(build, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		collector{agent})
	return r
}

// A collector reads the metrics of the node at each scrape.
type collector struct{ agent func() Agent }

// Describe implements prometheus.Collector. It sends no descriptions, so the registry checks the metrics at each scrape
// instead.
func (c collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	if agent := c.agent(); agent != nil {
		s := agent.Status()
		out := output{ch}
		out.cluster(&s)
		out.node(&s)
		out.tables(&s)
		for i := range s.Proxymap.Services {
			out.service(&s.Proxymap.Services[i])
		}
		out.histogram("lookup_duration_seconds", "Time from the arrival of a lookup to its reply.", s.Proxymap.Lookup)
		out.histogram("write_duration_seconds", "Time from the arrival of an update or delete to its reply.", s.Proxymap.Write)
	}
}

// An output sends the metrics of one scrape.
type output struct{ ch chan<- prometheus.Metric }

// metric sends a metric. labels are names and values in turn. The number of values is limited: package proxy limits the
// services and tables, and all others are constants.
func (o output) metric(kind prometheus.ValueType, name, help string, v float64, labels []string) {
	var names, values []string
	for i := 0; i < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	o.ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("postraft_"+name, help, names, nil), kind, v, values...)
}

func (o output) gauge(name, help string, v float64, labels ...string) {
	o.metric(prometheus.GaugeValue, name, help, v, labels)
}

func (o output) counter(name, help string, n uint64, labels ...string) {
	o.metric(prometheus.CounterValue, name, help, float64(n), labels)
}

func (o output) histogram(name, help string, l proxy.Latency) {
	desc := prometheus.NewDesc("postraft_"+name, help, nil, nil)
	o.ch <- prometheus.MustNewConstHistogram(desc, l.Count, l.Sum.Seconds(), l.Buckets)
}

// oneIf returns 1 if b is true, else 0.
func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (o output) cluster(s *ops.Status) {
	for _, state := range []string{"leader", "follower", "candidate"} {
		o.gauge("raft_state", "1 for the state of this node: leader, follower or candidate.", oneIf(s.State == state), "state", state)
	}
	o.gauge("raft_term", "Term of raft: it grows with each election.", float64(s.Term))
	o.gauge("raft_leader_known", "1 if this node knows a leader.", oneIf(s.Leader != ""))
	o.gauge("raft_commit_index", "Newest entry that this node knows to be committed.", float64(s.CommitIndex))
	o.gauge("raft_last_log_index", "Newest entry in the log of this node.", float64(s.LastLogIndex))
	o.gauge("raft_voters", "Voters of the cluster.", float64(len(s.Voters)))
	o.gauge("raft_voters_wanted", "Voters that the cluster keeps, or all that may vote if they are fewer.", float64(s.VotersWanted))
	const members = "Members of the cluster, by whether they answer: alive or failed."
	o.gauge("members", members, float64(len(s.Alive)), "state", "alive")
	o.gauge("members", members, float64(len(s.Failed)), "state", "failed")
	o.gauge("gossip_health_score", "How badly the gossip of this node does: 0 is well.", float64(s.GossipHealth))
	o.gauge("alarms", "Members with a fault, on the leader; 0 on other nodes.", float64(len(s.Faults))*oneIf(s.State == "leader"))
}

func (o output) node(s *ops.Status) {
	o.gauge("ready", "1 if lookups are answered, 0 if they get RETRY.", oneIf(s.Ready))
	o.gauge("staleness_seconds", "Time since this node heard of a leader, or since it started if it never did; 0 on the leader.",
		s.Staleness.Seconds())
	o.gauge("warnings", "Number of warnings that postraft status shows.", float64(len(s.Warnings)))
	for _, setting := range []string{"advertise", "api", "data_dir", "mirror", "proxymap_socket", "proxywrite_socket",
		"snapshot_dir", "source", "syslog", "tls_cert", "watch_file"} {
		failing := 0
		for _, w := range s.Warnings {
			if strings.HasPrefix(w, setting+":") { // see ops.Warnings
				failing++
			}
		}
		o.gauge("tasks_failing", "What the agent cannot do now of what a setting asks for.", float64(failing), "setting", setting)
	}
	o.gauge("tables_index", "Newest entry that the tables of this node show.", float64(s.AppliedIndex))
	o.gauge("behind_entries", "Entries that this node knows to be committed and that its tables do not show yet.", float64(s.Behind))
	for event, n := range s.Events {
		o.counter("events_total", "What the guards of this node have seen and done.", n, "event", event)
	}
	o.gauge("disk_failing", "1 while this node cannot write to its data directory.", oneIf(s.Disk != nil))
	o.gauge("disk_write_seconds", "How long the oldest write under way has taken so far.", s.DiskBusy.Seconds())
	o.gauge("disk_slowest_write_seconds", "The slowest write of the last ten seconds.", s.DiskSlowest.Seconds())
	if !s.Certificate.IsZero() {
		o.gauge("certificate_expiry_timestamp_seconds", "When the operator's certificate of this node, or one above it, ends. "+
			"Only with such a certificate.", float64(s.Certificate.Unix()))
	}
	for _, source := range s.Sources {
		read := source.Read
		if read.IsZero() {
			read = source.Since
		}
		o.gauge("source_age_seconds", "Time since a table was last found or made equal to its source, or since this node "+
			"leads if it never was. Only on the leader.", time.Since(read).Seconds(), "table", source.Table)
	}
	saved := s.Snapshots
	if saved == nil {
		return
	}
	const snapshots = "Automatic snapshots: saved or failed. Only with snapshot_dir."
	o.counter("snapshots_total", snapshots, saved.Saved, "result", "saved")
	o.counter("snapshots_total", snapshots, saved.Failed, "result", "failed")
	o.gauge("snapshot_interval_seconds", "How often an automatic snapshot is due. Only with snapshot_dir.", saved.Every.Seconds())
	if !saved.Current.IsZero() {
		o.gauge("snapshot_current_timestamp_seconds", "When this node, as the leader, last knew its newest automatic snapshot to hold "+
			"all changes. Only with snapshot_dir, once it has.", float64(saved.Current.Unix()))
	}
}

func (o output) tables(s *ops.Status) {
	o.gauge("tables_memory_bytes", "Memory that all tables take, about.", float64(s.TableMemory.Taken))
	o.gauge("max_table_bytes", "Memory that they may take: the smallest limit of all voters.", float64(s.TableMemory.Limit))
	for _, name := range s.Missing {
		o.gauge("table_missing", "1 for a missing table that Postfix has asked for within the last hour.", 1, "table", name)
	}
	for _, rule := range s.LimitedRules {
		o.counter("table_rule_limit_exceeded_total", "Lookups that exceeded the work limit at a rule of a pattern table.",
			rule.Lookups, "table", rule.Table, "line", strconv.Itoa(rule.Line))
	}
	for _, t := range s.Tables {
		o.gauge("table_entries", "Entries of a table.", float64(t.Entries), "table", t.Name)
		o.gauge("table_bytes", "Bytes of the keys and values of a table.", float64(t.Bytes), "table", t.Name)
		o.gauge("table_version", "Raft index of the last change of a table.", float64(t.Version), "table", t.Name)
		if t.Settings.IsCache() {
			o.counter("table_expired_entries_total", "Entries that went because of their age. Only of tables with max-entries or "+
				"expire-after.", t.Expired, "table", t.Name)
			o.counter("table_evicted_entries_total", "Entries that went to make room. Only of tables with max-entries or expire-after.",
				t.Evicted, "table", t.Name)
		}
	}
}

func (o output) service(s *proxy.ServiceCounts) {
	o.gauge("proxymap_connections", "Open connections of Postfix processes.", float64(s.Open), "service", s.Name)
	o.counter("proxymap_connections_total", "Connections of Postfix processes.", s.Connections, "service", s.Name)
	o.counter("proxymap_malformed_requests_total", "Requests that cannot be understood.", s.Malformed, "service", s.Name)
	const local = "Requests for tables other than raft's that were passed to the stock proxymap: answered or failed."
	o.counter("proxymap_local_requests_total", local, s.Passed, "service", s.Name, "result", "answered")
	o.counter("proxymap_local_requests_total", local, s.NotPassed, "service", s.Name, "result", "failed")
	for i := range s.Tables {
		t := &s.Tables[i]
		results := func(name, help string, r proxy.Results, ok, noKey string) {
			for result, n := range map[string]uint64{ok: r.OK, noKey: r.NoKey, "retry": r.Retry, "config": r.Config} {
				if result != "" {
					o.counter(name, help, n, "service", s.Name, "table", t.Name, "result", result)
				}
			}
		}
		results("lookups_total", "Lookups in raft tables, by answer: hit, miss, retry, config.", t.Lookups, "hit", "miss")
		results("updates_total", "Updates of raft tables, by answer: ok, retry, config.", t.Updates, "ok", "")
		results("deletes_total", "Deletes in raft tables, by answer: ok, miss, retry, config.", t.Deletes, "ok", "miss")
		results("sequences_total", "Steps through raft tables, by answer: ok, end, retry, config.", t.Sequences, "ok", "end")
		o.counter("denials_total", "Requests denied because the table is not approved for the service, or the service does not write.",
			t.Denied, "service", s.Name, "table", t.Name)
	}
}
