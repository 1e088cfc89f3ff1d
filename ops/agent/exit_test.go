package agent

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/nodestatus"
	"postraft/ops/agent/config"
	"postraft/ops/host/lastexit"
)

// TestRecordExit_DataDirUnchanged ensures that a failure is recorded, but never inside the data directory.
func TestRecordExit_DataDirUnchanged(t *testing.T) {
	data := t.TempDir()
	for runDir, wantRecord := range map[string]bool{
		filepath.Join(t.TempDir(), "run"): true,
		filepath.Join(data, "run"):        false,
		data:                              false,
	} {
		fixed := &config.Fixed{Node: cluster.Config{DataDir: data + "/"}, RunDir: runDir}
		recordExit(fixed, errors.New("the log is damaged"))
		if _, hasRecord := lastexit.Read(runDir); hasRecord != wantRecord {
			t.Errorf("%s has a record: %v", runDir, hasRecord)
		}
	}
	if files, err := os.ReadDir(data); err != nil || len(files) > 0 {
		t.Errorf("the data directory has %v: %v", files, err)
	}
}

// TestConflictWarnings ensures that a restarted agent reports a conflict only while that may persist.
func TestConflictWarnings(t *testing.T) {
	now := time.Now()
	for name, test := range map[string]struct {
		cause  lastexit.Cause
		status nodestatus.Status
		want   int
	}{
		"just restarted": {cause: lastexit.Conflict, status: nodestatus.Status{Started: now}, want: 1},
		"another error":  {cause: lastexit.Failed, status: nodestatus.Status{Started: now}},
		"has a leader":   {cause: lastexit.Conflict, status: nodestatus.Status{Started: now, Leader: "mx1"}},
		"was reset":      {cause: lastexit.Conflict, status: nodestatus.Status{Started: now, Discarded: "--reset"}},
		"keeps running":  {cause: lastexit.Conflict, status: nodestatus.Status{Started: now.Add(-time.Hour)}},
	} {
		if got := conflictWarnings(lastexit.Record{Cause: test.cause}, test.status); len(got) != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
