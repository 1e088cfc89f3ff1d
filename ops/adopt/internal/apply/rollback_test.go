package apply

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
)

// The record is the file beside main.cf that describes a migration. When a first migration fails, its rollback deletes that file again.
// An agent that has seen it in the meantime would then report it as lost. recordRollback prevents that false alarm.

// TestRecordRollback_Unnoticed ensures that no record is left if the agent has never seen one.
func TestRecordRollback_Unnoticed(t *testing.T) {
	relay := rolledBackRelay(t)
	connectUnawareAgent(t, relay)

	adopttest.Must(t, relay.recordRollback(t.Context()))

	wantNoRecord(t, relay)
}

// TestRecordRollback_Noticed ensures that an agent which has seen the migration finds a record which says that it was undone.
func TestRecordRollback_Noticed(t *testing.T) {
	relay := rolledBackRelay(t)
	connectAgentThatSawMigration(t, relay)

	adopttest.Must(t, relay.recordRollback(t.Context()))

	record, err := migration.ReadRecord(relay.Host.Settings.Dir())
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the recorded state", record.State, migration.Reverted)
}

// TestRecordRollback_LostBefore ensures that a true alarm is not silenced: a record that was lost before this migration stays lost.
func TestRecordRollback_LostBefore(t *testing.T) {
	relay := rolledBackRelay(t)
	relay.Host.HasLostRecord = true
	connectAgentThatSawMigration(t, relay)

	adopttest.Must(t, relay.recordRollback(t.Context()))

	wantNoRecord(t, relay)
}

// rolledBackRelay returns a relay whose configuration directory has no record.
func rolledBackRelay(t *testing.T) *Relay {
	const noRecord = ""
	host := adopttest.Host(t, noRecord, "config_directory = "+t.TempDir())
	adopttest.AddAgent(t, host)

	// A Disk writes only the files whose previous content it was given. Nil says that the file does not exist.
	disk := rollout.NewDisk(rollout.Files{host.RecordPath(): nil})
	return &Relay{Host: host, disk: disk}
}

// connectUnawareAgent gives a relay an agent that acknowledges each request, and knows of no migration.
func connectUnawareAgent(t *testing.T, relay *Relay) {
	relay.config.Agent = adopttest.ScriptedAgent(t, func(string) any { return struct{}{} })
}

// connectAgentThatSawMigration gives a relay an agent that has read the record, but has not yet saved its list of migrated instances.
// It saves that list when it gets a request, so recordRollback learns the truth only if it asks for a check before it reads the list.
func connectAgentThatSawMigration(t *testing.T, relay *Relay) {
	listPath := filepath.Join(relay.Host.Agent.DataDir, "adopted.instances")
	saveListAndAcknowledge := func(string) any {
		if err := os.WriteFile(listPath, []byte(relay.Host.Settings.Dir()), 0o600); err != nil {
			t.Error(err)
		}
		return struct{}{}
	}
	relay.config.Agent = adopttest.ScriptedAgent(t, saveListAndAcknowledge)
}

func wantNoRecord(t *testing.T, relay *Relay) {
	t.Helper()
	if text, err := os.ReadFile(relay.Host.RecordPath()); !os.IsNotExist(err) {
		t.Errorf("got the record %q and the error %v, want no such file", text, err)
	}
}
