package packaging

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// runPromtool returns the output of a command that must succeed.
func runPromtool(t *testing.T, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skipf("needs promtool: %v", err)
	}
	output, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	if err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, output)
	}
	return string(output)
}

// TestAlerts ensures that each alert fires for its fault, and that none fires for a healthy cluster.
func TestAlerts(t *testing.T) {
	t.Parallel()
	runPromtool(t, "test", "rules", "../../../ops/dist/prometheus/postraft.rules.test.yml")
}

// TestAlerts_ManualLoadsThem ensures that the Prometheus configuration in the manual is valid, and loads every rule.
func TestAlerts_ManualLoadsThem(t *testing.T) {
	t.Parallel()
	_, example, _ := strings.Cut(distFile(t, "../docs/monitoring.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	rules := distFile(t, "prometheus/postraft.rules.yml")
	dir := t.TempDir()
	clitest.WriteFile(t, filepath.Join(dir, "prometheus.yml"), []byte(example))
	clitest.WriteFile(t, filepath.Join(dir, "postraft.rules.yml"), []byte(rules))

	output := runPromtool(t, "check", "config", filepath.Join(dir, "prometheus.yml"))
	clitest.Has(t, output, fmt.Sprintf("%d rules found", strings.Count(rules, "- alert:")))
}

// TestAlerts_Severities ensures that the manual lists each alert under the severity that its rule has.
func TestAlerts_Severities(t *testing.T) {
	_, tables, _ := strings.Cut(distFile(t, "../docs/monitoring.md"), "| Critical alert |")
	critical, warning, _ := strings.Cut(tables, "| Warning |")
	tableOf := map[string]string{"critical": critical, "warning": warning}

	rule := regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+)`)
	matches := rule.FindAllStringSubmatch(distFile(t, "prometheus/postraft.rules.yml"), -1)
	if listed := strings.Count(tables, "\n| `Postraft"); listed != len(matches) {
		t.Errorf("the manual lists %d alerts, and there are %d rules", listed, len(matches))
	}
	for _, match := range matches {
		if !strings.Contains(tableOf[match[2]], "| `"+match[1]+"` |") {
			t.Errorf("the manual does not list %s with the severity %s", match[1], match[2])
		}
	}
}

// These types are the parts of promtool's test files that our tests write.
type (
	promtoolFile struct {
		RuleFiles []string       `json:"rule_files,omitempty"`
		Tests     []promtoolTest `json:"tests"`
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
	runPromtool(t, "test", "rules", path)
}
