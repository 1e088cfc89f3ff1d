package apply

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// These tests run whole migrations on a Postfix instance that is stopped. Its only table is in debug_peer_list, where proxy: does not
// work. So the table needs a mirror, which is a local file that the agent keeps equal to a raft table.

// agentSettingsFile has the settings that a migration gives the agent.
const agentSettingsFile = "postraft-adopt.cf"

// TestRelay_ApplyAndRevert follows one relay through a migration, its repetition and its revert. The agent must have the mirror for as
// long as Postfix names it.
func TestRelay_ApplyAndRevert(t *testing.T) {
	t.Parallel()
	s := newStoppedRelay(t)
	mainCF := s.read("main.cf")
	masterCF := s.read("master.cf")

	// The migration configures the agent first.
	outcome, err := s.migrate()
	adopttest.Must(t, err)
	adopttest.WantList(t, "stages", s.stages, []string{"configure the agent", "configure Postfix"})
	adopttest.WantEqual(t, "Changed", outcome.Changed, true)
	adopttest.WantEqual(t, "Verified", outcome.Verified, false)
	adopttest.WantList(t, "notes", outcome.Notes, []string{"Postfix is not running; to verify its lookups, start it and run this command again"})
	s.wantLine("main.cf", "debug_peer_list = "+s.mirror())
	s.wantLine("master.cf", "proxymap unix - - n - 1 postraft_proxymap --run-dir "+s.Dir+
		" -n proxymap --passthrough proxymap-local --standby --data-dir "+s.Dir)

	// A second run changes nothing. A real agent would have written the mirror by now.
	s.Write("mirrors/peers.db", "content")
	outcome, err = s.migrate()
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "Changed in the second run", outcome.Changed, false)

	// The revert configures Postfix first, and restores its files exactly.
	adopttest.Must(t, s.revert())
	adopttest.WantList(t, "stages back", s.stages, []string{"configure Postfix", "remove what Postfix no longer needs", "record the removal"})
	adopttest.WantEqual(t, "main.cf", s.read("main.cf"), mainCF)
	adopttest.WantEqual(t, "master.cf", s.read("master.cf"), masterCF)
	adopttest.WantEqual(t, "the agent's settings", s.read(agentSettingsFile), "")
	adopttest.WantEqual(t, "the mirror", s.read("mirrors/peers.db"), "")
	record, err := adopted.ReadRecord(s.Dir)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the recorded state", record.State, adopted.Left)
	adopttest.WantEqual(t, "the number of recorded mirrors", len(record.Mirrors), 0)
}

// TestRelay_ApplyFails ensures that Postfix is not switched to a mirror that the agent cannot write, and that nothing is left behind.
func TestRelay_ApplyFails(t *testing.T) {
	t.Parallel()
	s := newStoppedRelay(t)
	s.mirrorError = "disk full"
	mainCF := s.read("main.cf")

	_, err := s.migrate()

	adopttest.WantFailure(t, err, "cannot configure the agent: mirror "+s.mirror()+": disk full; "+
		"the previous configuration was restored; fix the cause, and run the command again")
	adopttest.WantEqual(t, "main.cf", s.read("main.cf"), mainCF)
	adopttest.WantEqual(t, "the agent's settings", s.read(agentSettingsFile), "")
	adopttest.WantEqual(t, "the record", s.read(adopted.RecordFile), "")
}

// A stoppedRelay is the Postfix instance of these tests, with a scripted agent. Both keep their files in Dir.
type stoppedRelay struct {
	*adopttest.Postfix
	t           *testing.T
	mirrorError string   // what the agent reports about the mirror; empty means that it was written
	stages      []string // of the last migration or revert
}

func newStoppedRelay(t *testing.T) *stoppedRelay {
	postfix := adopttest.NewPostfix(t, "alias_maps =", "debug_peer_list = hash:$config_directory/peers")
	postfix.Write("admin.sock", "") // Its owner counts as the agent's user.
	return &stoppedRelay{Postfix: postfix, t: t}
}

// migrate does what "postraft adopt --apply" does, but imports nothing.
func (s *stoppedRelay) migrate() (*Outcome, error) {
	relay := s.open()
	p, err := plan.ForApply(relay.Host, s.options())
	adopttest.Must(s.t, err)

	// A plan names a mirror when it loads the table's content. These tests have no content, and so supply the name.
	for _, table := range p.Shared() {
		table.Mirror = s.mirror()
	}
	return s.apply(relay, p)
}

// revert undoes the migration, but exports nothing.
func (s *stoppedRelay) revert() error {
	relay := s.open()
	p, err := plan.ForRevert(relay.Host, s.options())
	adopttest.Must(s.t, err)
	_, err = s.apply(relay, p)
	return err
}

// open is like Open, but needs no root.
func (s *stoppedRelay) open() *Relay {
	config := Config{
		Steps:   diff.StepsConfig{ConfigDir: s.Dir, RunDir: s.Dir, Approved: adopttest.ApproveAll},
		Agent:   adopttest.ScriptedAgent(s.t, s.replyAsAgent),
		OnStage: func(name string) { s.stages = append(s.stages, name) },
	}
	host, err := Observe(s.t.Context(), config)
	adopttest.Must(s.t, err)
	return &Relay{
		Host:    host,
		config:  config,
		postfix: s.Run,
		master:  rollout.Master{ConfigDir: s.Dir, QueueDir: s.Dir},
		disk:    rollout.NewDisk(host.Files),
	}
}

func (s *stoppedRelay) apply(relay *Relay, p *plan.Plan) (*Outcome, error) {
	s.stages = nil
	steps, err := diff.ForApply(s.t.Context(), p, relay.config.Agent, relay.config.Steps)
	adopttest.Must(s.t, err)
	return relay.Apply(s.t.Context(), p, steps)
}

// replyAsAgent plays an agent that reports the mirror as soon as its settings have it.
func (s *stoppedRelay) replyAsAgent(request string) any {
	switch {
	case request == "GET configuration":
		return api.AgentConfiguration{DataDir: s.Dir, File: s.Dir + "/postraft.cf", AdoptFile: s.Dir + "/" + agentSettingsFile}
	case request == "GET status" && strings.Contains(s.read(agentSettingsFile), s.mirror()):
		var status api.Status
		status.Tables = []fsm.TableInfo{{Name: "peers", Type: dict.TypeHash}}
		status.Mirrors = []api.MirrorState{{Table: "peers", Target: s.mirror(), Current: true, Error: s.mirrorError}}
		return status
	default:
		return struct{}{}
	}
}

func (s *stoppedRelay) options() plan.Options {
	return plan.Options{Apply: true, MirrorDir: s.Dir + "/mirrors"}
}

func (s *stoppedRelay) mirror() string {
	return "hash:" + s.Dir + "/mirrors/peers"
}

// read returns the text of a file in Dir, or "" if there is none.
func (s *stoppedRelay) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.Dir, name))
	return string(text)
}

func (s *stoppedRelay) wantLine(file, line string) {
	s.t.Helper()
	if text := s.read(file); !slices.Contains(strings.Split(text, "\n"), line) {
		s.t.Errorf("%s lacks the line %q:\n%s", file, line, text)
	}
}
