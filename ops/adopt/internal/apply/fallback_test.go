package apply

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/source"
)

// tableWithFallback returns an SQL table with the fallback copy "copy", whose file exists.
func tableWithFallback(t *testing.T) *plan.Table {
	from, err := source.Parse("fallback:mysql:" + filepath.Join(t.TempDir(), "q.cf"))
	adopttest.Must(t, err)
	adopttest.Must(t, os.WriteFile(from.FallbackFile(), nil, 0o600))
	return &plan.Table{Name: from.FallbackFor(), Fallback: &plan.Fallback{RaftTable: "copy", Source: from}}
}

// TestRelay_RemoveFallbacks ensures that the file with a password is deleted, even without a quorum, unless another copy needs it.
func TestRelay_RemoveFallbacks(t *testing.T) {
	obsolete := tableWithFallback(t)
	path := obsolete.Fallback.Source.FallbackFile()
	for name, test := range map[string]struct {
		remaining *plan.Table
		wantFile  bool
	}{
		"the table has a new copy": {remaining: obsolete, wantFile: true},
		"the table has no copy":    {remaining: &plan.Table{Name: obsolete.Name}},
		"another table has a copy": {remaining: tableWithFallback(t)},
	} {
		adopttest.Must(t, os.WriteFile(path, nil, 0o600))
		relay := &Relay{Host: &observe.Host{}}
		notes := relay.removeFallbacks(t.Context(), []plan.Fallback{*obsolete.Fallback}, []*plan.Table{test.remaining})
		adopttest.WantLines(t, name, notes, "was not dropped: the cluster is unavailable")
		if _, exists := ownerOf(path); exists != test.wantFile {
			t.Errorf("%s: the file exists: %v", name, exists)
		}
	}
}

// TestRelay_FailureRemovesNewFiles ensures that a failed migration deletes the files with passwords that it has written, and no others.
func TestRelay_FailureRemovesNewFiles(t *testing.T) {
	existing := tableWithFallback(t)
	added := tableWithFallback(t)
	adopttest.Must(t, os.Remove(added.Fallback.Source.FallbackFile()))
	existing.Fallback.Source.Text = "password = secret\n"
	added.Fallback.Source.Text = "password = secret\n"
	host := &observe.Host{}
	host.Agent.RunDir = t.TempDir()
	relay := &Relay{Host: host, disk: rollout.NewDisk(rollout.Files{filepath.Join(t.TempDir(), "main.cf"): []byte("deleted since")})}

	planned := planFor(t, "transport_maps = hash:/new")
	p := &plan.Plan{Tables: []*plan.Table{existing, added}, Baseline: baseline.Baseline{Record: &migration.Record{}}}
	steps, err := diff.ByHand(t.Context(), planned, planned.Shared(), diff.StepsConfig{Approved: adopttest.ApproveAll})
	adopttest.Must(t, err)
	_, err = relay.Migrate(t.Context(), p, steps)

	if !api.HasKind(err, api.Retry) {
		t.Fatalf("got the error %v, want one about the changed main.cf", err)
	}
	if _, exists := ownerOf(added.Fallback.Source.FallbackFile()); exists {
		t.Error("the new file is left")
	}
	if _, exists := ownerOf(existing.Fallback.Source.FallbackFile()); !exists {
		t.Error("the file of an earlier migration was deleted")
	}
}

// TestRelay_FallbackState ensures that only the state of the right copy counts, and only a failure after the test lookup began.
func TestRelay_FallbackState(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	for name, test := range map[string]struct {
		state      api.FallbackState
		wantFilled bool
		wantFailed bool
	}{
		"an old failure": {state: api.FallbackState{Table: "mysql:/q", Copy: "copy", Ready: true, FailingSince: start}, wantFilled: true},
		"a new failure":  {state: api.FallbackState{Table: "mysql:/q", Copy: "copy", FailingSince: start.Add(time.Hour)}, wantFailed: true},
		"another table":  {state: api.FallbackState{Table: "mysql:/r", Copy: "other", Ready: true, FailingSince: start.Add(time.Hour)}},
	} {
		agent := adopttest.ScriptedAgent(t, func(string) any { return api.Status{Fallbacks: []api.FallbackState{test.state}} })
		relay := &Relay{config: Config{Agent: agent}}
		isFilled := relay.isFilled(t.Context(), tableWithFallback(t))
		hasFailed := relay.hasFailedSince(t.Context(), "mysql:/q", start)
		if isFilled != test.wantFilled || hasFailed != test.wantFailed {
			t.Errorf("%s: filled: %v, failed: %v", name, isFilled, hasFailed)
		}
	}
}

// TestRelay_AwaitReader ensures that the syncs of a copy are left to its reader, and that only a failure which persists ends the wait.
func TestRelay_AwaitReader(t *testing.T) {
	for name, test := range map[string]struct {
		readerError string
		wantSyncs   int32
		wantError   bool
	}{
		"a slow reader":    {},
		"a failing reader": {readerError: "access denied", wantSyncs: 1, wantError: true},
	} {
		var syncs atomic.Int32
		agent := adopttest.ScriptedAgent(t, func(request string) any {
			if strings.HasPrefix(request, "POST") {
				syncs.Add(1)
				return api.Errorf(api.Config, "%s", test.readerError)
			}
			return []api.SourceState{{Table: "copy", Error: test.readerError}}
		})
		questions := 0
		isDone := func() bool {
			questions++
			return questions == 3
		}
		err := (&Relay{config: Config{Agent: agent}}).awaitReader(t.Context(), tableWithFallback(t), isDone)
		if (err != nil) != test.wantError || syncs.Load() != test.wantSyncs {
			t.Errorf("%s: got %v after %d syncs", name, err, syncs.Load())
		}
	}
}

// TestRelay_VerifyOnThisHost ensures that a copy or a source which another node fills does not pass while this agent cannot use it.
func TestRelay_VerifyOnThisHost(t *testing.T) {
	withCopy := tableWithFallback(t)
	withCopy.ServerAnswers = true
	withSource := &plan.Table{RaftTable: "copy", Source: &load.Source{Kind: load.SourceServer}}
	agent := adopttest.ScriptedAgent(t, func(request string) any {
		if strings.Contains(request, "config") {
			return api.AgentConfiguration{UnusableSources: map[string]string{"copy": "permission denied"}}
		}
		return []api.SourceState{{Table: "copy", Read: time.Now()}}
	})
	relay := &Relay{config: Config{Agent: agent}}

	err := relay.verifyAgent(t.Context(), &plan.Plan{Tables: []*plan.Table{withSource}})
	adopttest.WantError(t, "a source", err, "permission denied")
	err = relay.verifyAgent(t.Context(), &plan.Plan{Tables: []*plan.Table{withCopy}})
	adopttest.WantError(t, "a copy", err, "cannot fill 1 fallback copies")
}
