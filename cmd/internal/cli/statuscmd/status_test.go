package statuscmd

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/nodestatus"
	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestStatus_ForAPerson ensures that warnings come first, and that what is not there is not printed.
func TestStatus_ForAPerson(t *testing.T) {
	var out bytes.Buffer
	c := &statusCommand{App: app.New(app.Config{Stdout: &out})}
	s := api.Status{LastContactMS: 35, Status: nodestatus.Status{
		Name: "n2", ID: "n2/1", Version: "1.2", State: "follower", Role: "voter", Leader: "n1", Term: 3, CommitIndex: 12,
		LastLogIndex: 13, AppliedIndex: 10, Behind: 2,
		Ready: true, Voters: []string{"n1", "n2"}, Alive: []string{"n1", "n2"}, Failed: []string{"n3"},
		Address: "a:1", Gossip: "a:2",
		Warnings: []string{"unreachable members: n3"},
		Tables:   []fsm.TableInfo{{Name: "virtual", Type: "hash", Entries: 4, Bytes: 144, Version: 9, Earliest: 3}},
	}}
	c.printText(s)
	want := `WARNING: unreachable members: n3

node     n2 (n2/1), postraft 1.2
role     voter, follower, term 3
leader   n1, last contact 35ms ago
lookups  answered
behind   2 entries (applied 10, committed 12, last in the log 13)
voters   n1 n2
members  2 alive, 1 failed: n3
address  a:1, gossip a:2

TABLE    TYPE  ENTRIES  BYTES  VERSION  EARLIEST
virtual  hash  4        144    9        3
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
	out.Reset()
	s.Warnings, s.Tables, s.Leader, s.State, s.Role, s.Ready, s.NotReady = nil, nil, "", "candidate", "", false, "why"
	c.printText(s)
	for _, want := range []string{"role     candidate, term 3\n", "leader   none for 35ms\n", "lookups  not answered: why\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("there is no %q in\n%s", want, out.String())
		}
	}
}

// TestStatus_SkippedCheck ensures that a list of problems says if it lacks those that only a check finds.
func TestStatus_SkippedCheck(t *testing.T) {
	for _, isSkipped := range []bool{false, true} {
		var out bytes.Buffer
		c := &statusCommand{App: app.New(app.Config{Stdout: &out})}
		c.printVerdict([]api.Incident{newIncident("mx3 is down", api.ImpactNone)}, findings{isSkipped: isSkipped})
		if strings.Contains(out.String(), "postraft check") != isSkipped {
			t.Errorf("skipped is %v:\n%s", isSkipped, &out)
		}
	}
}

// TestHeadline ensures that the first line names the worst problem for monitoring, which shows no other line.
func TestHeadline(t *testing.T) {
	c := &statusCommand{App: app.New(app.Config{Stdout: &bytes.Buffer{}})}
	down := newIncident("mx3 is down; one more failure will cause quorum loss", api.ImpactNone)
	missing := newIncident("a table is missing", api.ImpactDeferred)
	for want, got := range map[string]string{
		"1 problem: mx3 is down; mail is not affected on this relay":   c.headline([]api.Incident{down}, findings{}),
		"2 problems: a table is missing (and 1 more); mail is at risk": c.headline([]api.Incident{missing, down}, findings{}),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestStatus_TypoInSettings ensures that nobody is told to start an agent that cannot start, nor sees the errors of another agent.
func TestStatus_TypoInSettings(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "postraft.cf")
	if err := os.WriteFile(file, []byte("run_dir = "+dir+"\nlog_levle = info\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for runDir, wantTypo := range map[string]bool{dir: true, t.TempDir(): false} {
		c := &statusCommand{App: app.New(app.Config{Environ: []string{"POSTRAFT_CONFIG=" + file}})}
		c.RunDir = runDir
		got := api.Classify(c.withStartAdvice(api.Errorf(api.NoAgent, "no agent").Advise("start it with: x"))).Next
		if strings.Contains(got, "log_levle") != wantTypo || strings.Contains(got, "start it with") == wantTypo {
			t.Errorf("the advice for %s is %q", runDir, got)
		}
	}
}

// TestStatus_Overview ensures that the overview has each Postfix instance and the console's address, and no identifier.
func TestStatus_Overview(t *testing.T) {
	status := api.Status{
		Postfix: []api.PostfixState{
			{ConfigDir: "/etc/postfix", Connection: api.PostfixConnected, Lookups: 12},
			{ConfigDir: "/etc/postfix-out", Connection: api.PostfixUnused},
		},
		Killed:         "it was killed",
		ConsoleURL:     "https://192.0.2.1:7953",
		APIFingerprint: "fingerprint",
	}
	status.Name = "mx1"
	status.ID = "mx1/1f"
	status.Version = "1.9"
	status.Leader = "mx2"
	status.Voters = []string{"mx1", "mx2", "mx3"}
	status.Alive = []string{"mx1", "mx2"}
	status.Failed = []string{"mx3"}
	status.Tables = []fsm.TableInfo{{Name: "virtual", Entries: 4310}}
	status.NoSnapshots = true

	var out strings.Builder
	c := &statusCommand{App: app.New(app.Config{Stdout: &out})}
	c.printOverview(status)
	const want = `Postfix   /etc/postfix: connected; 12 lookups since the agent started
Postfix   /etc/postfix-out: uses no raft table
Cluster   2 of 3 nodes are up, and mx2 is the leader
Tables    1, with 4,310 entries
Backup    no node saves snapshots; set snapshot_dir, and restart the agent
Console   https://192.0.2.1:7953
Agent     mx1, postraft 1.9; it was killed
Details   postraft status --verbose
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}

// TestStatus_Refill ensures that both forms of the status mention a refill, and that it is no problem for --check.
func TestStatus_Refill(t *testing.T) {
	status := api.Status{Fallbacks: []api.FallbackState{{Table: "pgsql:/t.cf", Ready: true, Refilling: true}}}
	status.Ready = true
	for _, printStatus := range []func(*statusCommand, api.Status){(*statusCommand).printText, (*statusCommand).printOverview} {
		var out strings.Builder
		printStatus(&statusCommand{App: app.New(app.Config{Stdout: &out})}, status)
		if !strings.Contains(out.String(), "pgsql:/t.cf is being filled again") {
			t.Errorf("the status lacks the refill:\n%s", &out)
		}
	}
	if incidents := incidentsOf(status, nil); len(incidents) > 0 {
		t.Errorf("the problems are %+v", incidents)
	}
}

// TestStatus_RefusedLogin ensures that the status promises no cover for an outage while the copies may not answer.
func TestStatus_RefusedLogin(t *testing.T) {
	database := api.Dependency{Without: "the database", Tables: 2, LoginRefused: true}
	var out strings.Builder
	c := &statusCommand{App: app.New(app.Config{Stdout: &out})}
	c.printDatabase(database)
	if !strings.Contains(out.String(), "postraft does not answer") {
		t.Errorf("the overview has %q", &out)
	}
	if note := database.String(); !strings.Contains(note, "mail is deferred") {
		t.Errorf("the note is %q", note)
	}
}
