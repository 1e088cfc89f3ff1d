package preflight

import (
	"fmt"
	"testing"

	"postraft/ops/agent/config"
	"postraft/ops/opstest/hosttest"
)

// TestLevels ensures that each level of the checks reports its own faults and those of the previous levels, but no others.
func TestLevels(t *testing.T) {
	type errorCounts struct{ start, restart, check int }
	for line, want := range map[string]errorCounts{
		"":                            {},
		"secret_file = /nonexistent":  {start: 1, restart: 1, check: 1},
		"gossip = 127.0.0.1:7950":     {restart: 1, check: 1},
		"nosuch = 1\nvoters = many":   {restart: 2, check: 2},
		"snapshot_dir = /nonexistent": {check: 1},
		"http = 127.0.0.1:7950":       {check: 1},
	} {
		dir := hosttest.ShortDir(t)
		valid := fmt.Sprintf("name = mx1\nbind = 127.0.0.1:7950\ndata_dir = %[1]s/data\nrun_dir = %[1]s/run\nsecret_file = %[1]s/secret\n", dir)
		hosttest.WriteOldFile(t, dir+"/postraft.cf", valid+line+"\n", 0o644)
		hosttest.WriteOldFile(t, dir+"/secret", "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=\n", 0o600)
		settings := config.New()
		loadErr := settings.Load([]string{"POSTRAFT_CONFIG=" + dir + "/postraft.cf"})

		report := Check(t.Context(), settings, loadErr)
		got := errorCounts{
			start:   len(StartErrors(settings.Fixed(), "")),
			restart: len(CheckRunning(config.NewCurrent(settings))),
			check:   len(report.Errors),
		}
		if got != want {
			t.Errorf("%q: got %+v, want %+v; the errors are %v", line, got, want, report.Errors)
		}
	}
}
