package apply

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/internal/relay/adopted"
)

// TestRelay_RecordRollback ensures that a failed migration leaves a record exactly if the agent would otherwise report a lost one.
func TestRelay_RecordRollback(t *testing.T) {
	for name, test := range map[string]struct {
		isSeen        bool // by the agent, which saves that only in its next check
		hasLostRecord bool
		want          adopted.State
	}{
		"unnoticed":   {want: adopted.Unknown},
		"noticed":     {isSeen: true, want: adopted.Left},
		"lost before": {isSeen: true, hasLostRecord: true, want: adopted.Unknown},
	} {
		dir := t.TempDir()
		host := adopttest.Host(t, "", "config_directory = "+dir)
		adopttest.AddAgent(t, host)
		host.HasLostRecord = test.hasLostRecord
		host.Files[host.RecordPath()] = nil
		agent := adopttest.ScriptedAgent(t, func(string) any {
			if test.isSeen {
				adopttest.WantError(t, name, os.WriteFile(filepath.Join(host.Agent.DataDir, "adopted.instances"), []byte(dir), 0o600), "")
			}
			return struct{}{}
		})
		relay := &Relay{Host: host, config: Config{Agent: agent}, disk: rollout.NewDisk(host.Files)}
		adopttest.Must(t, relay.recordRollback(t.Context()))
		if record, err := adopted.ReadRecord(dir); err != nil || record.State != test.want {
			t.Errorf("%s: got %+v, %v", name, record, err)
		}
	}
}
