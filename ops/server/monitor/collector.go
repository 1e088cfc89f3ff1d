package monitor

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"postraft/proxy/proxystats"
)

// metricPrefix starts the name of every metric of the agent.
const metricPrefix = "postraft_"

// NewRegistry returns a registry with the metrics of the agent, the Go runtime and the process. currentAgent returns nil
// while the agent is starting.
func NewRegistry(version string, currentAgent func() Agent) *prometheus.Registry {
	buildInfo := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        metricPrefix + "build_info",
		Help:        "Always 1. The labels give the version of the program.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()},
	})
	buildInfo.Set(1)

	registry := prometheus.NewRegistry()
	registry.MustRegister(
		buildInfo,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		statusCollector{currentAgent: currentAgent},
	)
	return registry
}

// A statusCollector derives all metrics of the agent from one api.Status per scrape, so that they are consistent with
// each other and with "postraft status".
type statusCollector struct {
	currentAgent func() Agent
}

// Describe implements prometheus.Collector. It sends nothing, which makes this an unchecked collector: the registry
// validates the metrics at each scrape instead.
func (statusCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c statusCollector) Collect(ch chan<- prometheus.Metric) {
	agent := c.currentAgent()
	if agent == nil {
		return
	}
	status := agent.Status()
	out := metricWriter{ch: ch}
	writeRaftMetrics(out, status)
	writeNodeMetrics(out, status)
	writeTaskMetrics(out, status)
	writeTableMetrics(out, status)
	writeFallbackMetrics(out, status.Fallbacks)
	writeProxymapMetrics(out, status.Proxymap)
}

// A label is a Prometheus label. The number of its values must be bounded: package proxy limits the services and
// tables, and all other values are constants.
type label struct {
	name  string
	value string
}

// A metricWriter emits the samples of one scrape. Names are given without metricPrefix.
type metricWriter struct {
	ch chan<- prometheus.Metric
}

func (w metricWriter) gauge(name, help string, value float64, labels ...label) {
	w.ch <- prometheus.MustNewConstMetric(newDesc(name, help, labels), prometheus.GaugeValue, value)
}

// flag emits a gauge that is 1 for true and 0 for false.
func (w metricWriter) flag(name, help string, isSet bool, labels ...label) {
	value := 0.0
	if isSet {
		value = 1
	}
	w.gauge(name, help, value, labels...)
}

func (w metricWriter) counter(name, help string, count uint64, labels ...label) {
	w.ch <- prometheus.MustNewConstMetric(newDesc(name, help, labels), prometheus.CounterValue, float64(count))
}

func (w metricWriter) histogram(name, help string, latency proxystats.Latency) {
	w.ch <- prometheus.MustNewConstHistogram(newDesc(name, help, nil), latency.Count, latency.Sum.Seconds(), latency.Buckets)
}

func newDesc(name, help string, labels []label) *prometheus.Desc {
	values := prometheus.Labels{}
	for _, l := range labels {
		values[l.name] = l.value
	}
	return prometheus.NewDesc(metricPrefix+name, help, nil, values)
}
