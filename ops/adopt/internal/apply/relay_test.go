package apply

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// A stoppedRelay is a Postfix instance that is not running, with one table that needs a mirror. Its agent is scripted.
type stoppedRelay struct {
	*adopttest.Postfix
	t           *testing.T
	mirrorError string   // what the agent reports once it has the setting
	stages      []string // of the last run
}

func newStoppedRelay(t *testing.T) *stoppedRelay {
	postfix := adopttest.NewPostfix(t, "alias_maps =", "debug_peer_list = hash:$config_directory/peers")
	postfix.Write("admin.sock", "") // Its owner counts as the agent's user.
	return &stoppedRelay{Postfix: postfix, t: t}
}

// read returns the text of a file beside main.cf, or "" if there is none.
func (s *stoppedRelay) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.Dir, name))
	return string(text)
}

func (s *stoppedRelay) mirror() string {
	return "hash:" + s.Dir + "/mirrors/peers"
}

func (s *stoppedRelay) reply(request string) any {
	switch {
	case request == "GET configuration":
		return api.AgentConfiguration{DataDir: s.Dir, File: s.Dir + "/postraft.cf", AdoptFile: s.Dir + "/postraft-adopt.cf"}
	case request == "GET status" && strings.Contains(s.read("postraft-adopt.cf"), s.mirror()):
		var status api.Status
		status.Tables = []fsm.TableInfo{{Name: "peers", Type: dict.TypeHash}}
		status.Mirrors = []api.MirrorState{{Table: "peers", Target: s.mirror(), Current: true, Error: s.mirrorError}}
		return status
	default:
		return struct{}{}
	}
}

// run observes the relay, and applies the plan that a function makes.
func (s *stoppedRelay) run(makePlan func(*observe.Host, plan.Options) (*plan.Plan, error)) (*Outcome, error) {
	s.stages = nil
	config := Config{
		Steps:   diff.StepsConfig{ConfigDir: s.Dir, RunDir: s.Dir, Approved: adopttest.ApproveAll},
		Agent:   adopttest.ScriptedAgent(s.t, s.reply),
		OnStage: func(name string) { s.stages = append(s.stages, name) },
	}
	host, err := Observe(s.t.Context(), config)
	adopttest.Must(s.t, err)
	p, err := makePlan(host, plan.Options{Apply: true, MirrorDir: s.Dir + "/mirrors"})
	adopttest.Must(s.t, err)
	if !p.IsWayBack() {
		for _, table := range p.Shared() {
			table.Mirror = s.mirror()
		}
	}
	steps, err := diff.ForApply(s.t.Context(), p, config.Agent, config.Steps)
	adopttest.Must(s.t, err)
	relay := &Relay{
		Host:    host,
		config:  config,
		postfix: s.Run,
		master:  rollout.Master{ConfigDir: s.Dir, QueueDir: s.Dir},
		disk:    rollout.NewDisk(host.Files),
	}
	return relay.Apply(s.t.Context(), p, steps)
}

// TestRelay_ApplyAndRevert ensures that the agent has a mirror for as long as Postfix names it, that a second run changes nothing, and
// that the way back restores the files exactly.
func TestRelay_ApplyAndRevert(t *testing.T) {
	t.Parallel()
	s := newStoppedRelay(t)
	before := s.read("main.cf") + s.read("master.cf")

	outcome, err := s.run(plan.ForApply)
	adopttest.Must(t, err)
	adopttest.WantLines(t, "stages", s.stages, "configure the agent", "configure Postfix")
	adopttest.WantLines(t, "notes", outcome.Notes, "Postfix is not running")
	adopttest.WantLines(t, "files", []string{s.read("main.cf"), s.read("master.cf")}, s.mirror(), "--standby --data-dir "+s.Dir)
	if !outcome.Changed || outcome.Verified {
		t.Errorf("the first run: %+v", outcome)
	}

	s.Write("mirrors/peers.db", "content")
	if outcome, err := s.run(plan.ForApply); err != nil || outcome.Changed {
		t.Errorf("the second run: %+v, %v", outcome, err)
	}

	_, err = s.run(plan.Back)
	adopttest.Must(t, err)
	adopttest.WantLines(t, "stages back", s.stages, "configure Postfix", "remove what", "record the removal")
	if after := s.read("main.cf") + s.read("master.cf") + s.read("postraft-adopt.cf") + s.read("mirrors/peers.db"); after != before {
		t.Errorf("the way back has left:\n%s", after)
	}
	if record := adopted.ParseRecord([]byte(s.read(adopted.RecordFile))); record.State != adopted.Left || len(record.Mirrors) > 0 {
		t.Errorf("the record is %+v", record)
	}
}

// TestRelay_ApplyFails ensures that Postfix is not switched to a mirror that the agent cannot write, and that nothing is left behind.
func TestRelay_ApplyFails(t *testing.T) {
	t.Parallel()
	s := newStoppedRelay(t)
	s.mirrorError = "disk full"
	before := s.read("main.cf")
	_, err := s.run(plan.ForApply)
	adopttest.WantError(t, "apply", err, "disk full")
	if after := s.read("main.cf") + s.read("postraft-adopt.cf") + s.read(adopted.RecordFile); after != before {
		t.Errorf("the rollback has left:\n%s", after)
	}
}

// TestLockDirectory ensures that two migrations of one instance exclude each other.
func TestLockDirectory(t *testing.T) {
	dir := t.TempDir()
	first, err := lockDirectory(dir)
	adopttest.Must(t, err)
	defer first.Close()
	_, err = lockDirectory(dir)
	adopttest.WantError(t, "the second lock", err, "another postraft adopt")
}

// TestPreflight ensures that a migration which cannot work is refused before it imports anything.
func TestPreflight(t *testing.T) {
	installed := t.TempDir()
	adopttest.Must(t, os.WriteFile(filepath.Join(installed, "postraft_proxymap"), nil, 0o755))
	for line, want := range map[string]string{
		"transport_maps = proxy:raft:t":     "",
		"transport_maps = proxy:raft:gone":  "raft table gone",
		"daemon_directory = " + t.TempDir(): "postraft_proxymap is missing",
	} {
		p := planFor(t, "daemon_directory = "+installed, "virtual_alias_maps = hash:/v", line)
		steps, err := diff.ByHand(t.Context(), p, p.Shared(), diff.StepsConfig{Approved: adopttest.ApproveAll})
		adopttest.Must(t, err)
		adopttest.WantError(t, line, Preflight(p, steps), want)
	}
}

// planFor plans the migration of a host whose agent has the raft table "t"; see adopttest.Settings for the lines.
func planFor(t *testing.T, lines ...string) *plan.Plan {
	t.Helper()
	host := adopttest.Host(t, "", append(lines, "default_database_type = lmdb")...)
	adopttest.AddAgent(t, host, "t")
	p, err := plan.ForApply(host, plan.Options{MirrorDir: "/m", Caches: true})
	adopttest.Must(t, err)
	return p
}

// TestLiveNames ensures that each table is verified under the names that Postfix will use, and that sessions are awaited only if they
// can lose a table.
func TestLiveNames(t *testing.T) {
	for _, test := range []struct {
		line      string
		wantNames string
		wantDrain bool
	}{
		{line: "transport_maps = hash:/new", wantNames: "proxy:raft:new"},
		{line: "transport_maps = proxy:hash:/new", wantNames: "proxy:raft:new", wantDrain: true},
		{line: "transport_maps = proxy:raft:t", wantNames: "proxy:raft:t"},
		{line: "transport_maps = proxy:nis:stays"},
		{line: "address_verify_map = btree:/cache"},
		{line: "alias_maps = proxy:raft:t", wantNames: "lmdb:/m/t proxy:raft:t"},
		{line: "debug_peer_list = proxy:raft:t", wantNames: "lmdb:/m/t", wantDrain: true},
	} {
		p := planFor(t, test.line)
		names := strings.Join(liveNames(p, p.Tables[0]), " ")
		if drains := removesTablesInUse(p, &diff.Change{}); names != test.wantNames || drains != test.wantDrain {
			t.Errorf("%s: verifies %q, drains: %v", test.line, names, drains)
		}
	}
}

// TestRelay_VerifyName ensures that a name fails its verification if Postfix gets other answers under it than the raft table has.
func TestRelay_VerifyName(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	_, err := agent.Import(t.Context(), "t", tables.ImportOptions{Type: dict.TypeHash}, opstest.Pairs("ann", "new"))
	adopttest.Must(t, err)
	p := planFor(t, "transport_maps = proxy:raft:t")
	relay := &Relay{Host: p.Observed, config: Config{Agent: agent}, postfix: adopttest.NewPostfix(t).Run}
	for name, want := range map[string]string{"inline:{ann=new}": "", "inline:{ann=old}": "differ", "static:new": "differ"} {
		adopttest.WantError(t, name, relay.verifyName(t.Context(), p, p.Tables[0], name), want)
	}
}

// TestEarlyEdits ensures that exactly the new list of a delivery agent takes effect before main.cf changes.
func TestEarlyEdits(t *testing.T) {
	edits := earlyEdits(planFor(t), &diff.Change{Tables: []diff.Edit{
		{Target: "virtual_mailbox_maps"},
		{Target: "virtual/unix/virtual_uid_maps"},
		{Target: "virtual/unix/virtual_mailbox_maps", Value: "hash:/m/t"},
		{Target: "virtual/unix/virtual_mailbox_maps", IsGone: true},
	}})
	if len(edits) != 1 || edits[0].Value != "hash:/m/t" {
		t.Errorf("the early edits are %+v", edits)
	}
}

// TestRelay_SettingsAfter ensures that a source takes its interval with it, which the agent would refuse alone.
func TestRelay_SettingsAfter(t *testing.T) {
	host := planFor(t).Observed
	host.Files[host.Agent.AdoptFile] = []byte("source = a=ldap:/a ab=ldap:/b\nsource_interval = a=1m ab=2m\n")
	relay := &Relay{Host: host, disk: rollout.NewDisk(host.Files)}
	after := relay.settingsAfter(&diff.Change{RemovedSettings: []observe.AgentSetting{{Name: "source", Value: "a=ldap:/a"}}})
	if got := strings.Join(strings.Fields(string(after)), " "); got != "source = ab=ldap:/b source_interval = ab=2m" {
		t.Errorf("the settings are %q", after)
	}
}
