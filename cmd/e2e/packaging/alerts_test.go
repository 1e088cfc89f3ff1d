package packaging

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// testWithPromtool runs a file of unit tests for Prometheus rules.
func testWithPromtool(t *testing.T, file string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skipf("needs promtool: %v", err)
	}
	output, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	if err != nil {
		t.Errorf("promtool test rules: %v\n%s", err, output)
	}
}

// TestAlerts ensures that each alert fires for its fault, and that none fires for a healthy cluster.
func TestAlerts(t *testing.T) {
	t.Parallel()
	testWithPromtool(t, "../../../ops/dist/prometheus/postraft.rules.test.yml")
}

// These types are the parts of promtool's test files that TestDashboard_OnlyAgents writes.
type (
	promtoolFile struct {
		Tests []promtoolTest `json:"tests"`
	}
	promtoolTest struct {
		Interval string           `json:"interval"`
		Series   []promtoolSeries `json:"input_series"`
		Queries  []promtoolQuery  `json:"promql_expr_test"`
	}
	promtoolSeries struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	// A promtoolQuery must have an empty result.
	promtoolQuery struct {
		Expr string `json:"expr"`
		Time string `json:"eval_time"`
	}
)

// TestDashboard_OnlyAgents ensures that Prometheus can evaluate all queries of the dashboard, and that the panels of a process show
// agents and nothing else when all jobs are selected.
func TestDashboard_OnlyAgents(t *testing.T) {
	t.Parallel()
	const agent = `{job="postraft",instance="mx1"}`
	test := promtoolTest{
		Interval: "1m",
		Series:   []promtoolSeries{{Series: "postraft_build_info" + agent, Values: "1x10"}},
	}
	for _, metric := range []string{"process_resident_memory_bytes", "process_cpu_seconds_total", "go_goroutines", "up"} {
		for _, target := range []string{agent, `{job="node",instance="mx1"}`, `{job="postraft",instance="other"}`} {
			test.Series = append(test.Series, promtoolSeries{Series: metric + target, Values: "1+1x10"})
		}
	}

	const file = "grafana/postraft.json"
	variables := strings.NewReplacer("$job", ".*", "$instance", ".*", "$__rate_interval", "5m")
	for _, expr := range expressions(t, file, distFile(t, file)) {
		if expr == "" || strings.HasPrefix(expr, "label_values(") { // These define Grafana's variables.
			continue
		}
		expr = variables.Replace(expr)
		unexpected := "(" + expr + ") != 1"
		if strings.Contains(expr, "process_") {
			unexpected = "count(" + expr + ") != 1 or absent(" + expr + ")"
		}
		test.Queries = append(test.Queries, promtoolQuery{Expr: unexpected, Time: "10m"})
	}

	encoded, err := json.Marshal(promtoolFile{Tests: []promtoolTest{test}}) // JSON is YAML too.
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "dashboard.yml")
	clitest.WriteFile(t, path, encoded)
	testWithPromtool(t, path)
}
