package lastexit

import (
	"strings"
	"testing"
	"time"
)

func begin(t *testing.T, runDir string) *Run {
	t.Helper()
	run := &Run{}
	if err := run.Begin(runDir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(run.End)
	return run
}

// TestRun_OrdinaryExit ensures that neither a running agent nor one that has stopped counts as killed, even after a second start by mistake.
func TestRun_OrdinaryExit(t *testing.T) {
	runDir := t.TempDir()
	run := begin(t, runDir)
	var second Run
	if err := second.Begin(runDir); err == nil {
		t.Error("a second agent has replaced the marker")
	}
	second.End()
	if _, state := inspectMarker(runDir); state != locked || WasKilled(runDir) {
		t.Errorf("the marker of a running agent has the state %d", state)
	}
	run.End()
	if WasKilled(runDir) || begin(t, runDir).DescribeKill() != "" {
		t.Error("a stopped agent counts as killed")
	}
}

// TestRun_Killed ensures that a kill is reported until a later start fails, and by the next agent for a limited time.
func TestRun_Killed(t *testing.T) {
	runDir := t.TempDir()
	begin(t, runDir).marker.Close() // The kernel does this for a dead process.
	for age, want := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		if err := Write(runDir, Record{Time: time.Now().Add(-age), Cause: Failed, Message: "no secret"}); err != nil {
			t.Fatal(err)
		}
		if got := WasKilled(runDir); got != want {
			t.Errorf("with a failure %v before the start, WasKilled is %v", age, got)
		}
	}

	next := begin(t, runDir)
	if got := next.DescribeKill(); !strings.Contains(got, "killed") || !strings.Contains(got, "journalctl") {
		t.Errorf("the next agent says %q", got)
	}
	next.followsKill = next.followsKill.Add(-reportPeriod - time.Second)
	if got := next.DescribeKill(); got != "" {
		t.Errorf("a day later, the agent says %q", got)
	}
}
