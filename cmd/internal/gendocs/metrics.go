package main

// The reference of the metrics is a scrape of an invented agent, so it has the names, labels and help texts that a real agent serves. An
// agent omits a metric that does not apply to it, so the invented one has a table, a source, and one of everything else.
// TestMetrics_Described in cmd/e2e/packaging compares the result with a real agent.

import (
	"context"
	"fmt"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/cluster/nodestatus"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/monitor"
	"postraft/proxy/proxystats"
)

// updateMetrics returns metrics.md with a current table of the agent's own metrics, in alphabetical order.
func updateMetrics(page string) (string, error) {
	registry := monitor.NewRegistry("", func() monitor.Agent { return exampleAgent{} })
	families, err := registry.Gather()
	if err != nil {
		return "", fmt.Errorf("gather the metrics: %w", err)
	}

	var out strings.Builder
	out.WriteString("\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n")
	for _, family := range families {
		if !strings.HasPrefix(family.GetName(), "postraft_") {
			continue
		}
		var labels []string
		for _, label := range family.GetMetric()[0].GetLabel() {
			labels = append(labels, "`"+label.GetName()+"`")
		}
		metricType := strings.ToLower(family.GetType().String())
		fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", family.GetName(), metricType, strings.Join(labels, ", "), helpToMarkdown(family.GetHelp()))
	}
	return replaceGenerated(page, out.String()+"\n")
}

// An exampleAgent is a monitor.Agent that has every metric.
type exampleAgent struct{}

func (exampleAgent) Members(context.Context) ([]cluster.Member, error) {
	return nil, nil
}

func (exampleAgent) Status() api.Status {
	cache := fsm.TableInfo{Settings: fsm.TableSettings{Settings: dict.Settings{MaxEntries: 1}}}
	service := proxystats.ServiceCounts{Tables: []proxystats.TableCounts{{}}}
	return api.Status{
		Status: nodestatus.Status{
			Events:       map[string]uint64{"election": 1},
			Certificate:  time.Now(),
			Tables:       []fsm.TableInfo{cache},
			LimitedRules: []fsm.LimitedRule{{}},
		},
		Sources:     []api.SourceState{{}},
		Snapshots:   &api.SnapshotState{AgeSeconds: new(0.0), Current: time.Now()},
		Missing:     []string{"virtual"},
		StaleTables: []api.StaleTable{{}},
		Fallbacks:   []api.FallbackState{{}},
		Proxymap:    proxystats.Counts{Services: []proxystats.ServiceCounts{service}},
	}
}
