package apply

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// These tests run whole migrations on a Postfix instance that is stopped. Its only table is in debug_peer_list, where proxy: does not
// work. So the table needs a mirror, which is a local file that the agent keeps equal to a raft table.

// agentSettingsFile has the settings that a migration gives the agent.
const agentSettingsFile = "postraft-adopt.cf"

// TestRelay_ApplyAndRevert follows one relay through a migration, its repetition and its revert. The agent must have the mirror for as
// long as Postfix names it.
func TestRelay_ApplyAndRevert(t *testing.T) {
	t.Parallel()
	postfix := newStoppedPostfix(t)
	mainCF := textIn(postfix, "main.cf")
	masterCF := textIn(postfix, "master.cf")

	// The migration configures the agent first.
	outcome, stages, err := migrateStopped(t, postfix, "")
	adopttest.Must(t, err)
	adopttest.WantList(t, "stages", stages, []string{"configure the agent", "configure Postfix"})
	adopttest.WantEqual(t, "Changed", outcome.Changed, true)
	adopttest.WantEqual(t, "Verified", outcome.Verified, false)
	adopttest.WantList(t, "notes", outcome.Notes, []string{"Postfix is not running; to verify its lookups, start it and run this command again"})
	wantLine(t, textIn(postfix, "main.cf"), "debug_peer_list = "+mirrorOf(postfix))
	wantLine(t, textIn(postfix, "master.cf"), "proxymap unix - - n - 1 postraft_proxymap --run-dir "+postfix.Dir+
		" -n proxymap --passthrough proxymap-local --standby --data-dir "+postfix.Dir)

	// A second run changes nothing. A real agent would have written the mirror by now.
	postfix.Write("mirrors/peers.db", "content")
	outcome, _, err = migrateStopped(t, postfix, "")
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "Changed in the second run", outcome.Changed, false)

	// The revert configures Postfix first, and restores its files exactly.
	stages = revertStopped(t, postfix)
	adopttest.WantList(t, "stages back", stages, []string{"configure Postfix", "remove what Postfix no longer needs", "record the removal"})
	adopttest.WantEqual(t, "main.cf", textIn(postfix, "main.cf"), mainCF)
	adopttest.WantEqual(t, "master.cf", textIn(postfix, "master.cf"), masterCF)
	adopttest.WantEqual(t, "the agent's settings", textIn(postfix, agentSettingsFile), "")
	adopttest.WantEqual(t, "the mirror", textIn(postfix, "mirrors/peers.db"), "")
	record, err := migration.ReadRecord(postfix.Dir)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the recorded state", record.State, migration.Reverted)
	adopttest.WantEqual(t, "the number of recorded mirrors", len(record.Mirrors), 0)
}

// TestRelay_ApplyFails ensures that Postfix is not switched to a mirror that the agent cannot write, and that nothing is left behind.
func TestRelay_ApplyFails(t *testing.T) {
	t.Parallel()
	postfix := newStoppedPostfix(t)
	mainCF := textIn(postfix, "main.cf")

	_, _, err := migrateStopped(t, postfix, "disk full")

	adopttest.WantFailure(t, err, "cannot configure the agent: mirror "+mirrorOf(postfix)+": disk full; "+
		"the previous configuration was restored; fix the cause, and run the command again")
	adopttest.WantEqual(t, "main.cf", textIn(postfix, "main.cf"), mainCF)
	adopttest.WantEqual(t, "the agent's settings", textIn(postfix, agentSettingsFile), "")
	adopttest.WantEqual(t, "the record", textIn(postfix, migration.RecordFile), "")
}

// newStoppedPostfix returns the instance of these tests. A scripted agent keeps its files in the same directory.
func newStoppedPostfix(t *testing.T) *adopttest.Postfix {
	postfix := adopttest.NewPostfix(t, "alias_maps =", "debug_peer_list = hash:$config_directory/peers")
	postfix.Write("admin.sock", "") // Its owner counts as the agent's user.
	return postfix
}

// migrateStopped does what "postraft adopt --apply" does, but imports nothing. The agent reports mirrorError about the mirror.
func migrateStopped(t *testing.T, postfix *adopttest.Postfix, mirrorError string) (outcome *Outcome, stages []string, err error) {
	relay := openStopped(t, postfix, mirrorError)
	p, err := plan.ForApply(relay.Host, optionsFor(postfix))
	adopttest.Must(t, err)

	// A plan names a mirror when it loads the table's content. These tests have no content, and so supply the name.
	for _, table := range p.Shared() {
		table.Mirror = mirrorOf(postfix)
	}
	steps, err := diff.ForApply(t.Context(), p, relay.config.Agent, relay.config.Steps)
	adopttest.Must(t, err)
	relay.config.OnStage = func(name string) { stages = append(stages, name) }
	outcome, err = relay.Migrate(t.Context(), p, steps)
	return outcome, stages, err
}

// revertStopped undoes the migration, but exports nothing.
func revertStopped(t *testing.T, postfix *adopttest.Postfix) (stages []string) {
	relay := openStopped(t, postfix, "")
	revert, err := plan.ForRevert(relay.Host, optionsFor(postfix))
	adopttest.Must(t, err)
	relay.config.OnStage = func(name string) { stages = append(stages, name) }
	_, err = relay.Revert(t.Context(), revert, diff.ForRevert(revert, relay.config.Steps))
	adopttest.Must(t, err)
	return stages
}

// openStopped is like Open, but needs no root.
func openStopped(t *testing.T, postfix *adopttest.Postfix, mirrorError string) *Relay {
	config := Config{
		Steps: diff.StepsConfig{ConfigDir: postfix.Dir, RunDir: postfix.Dir, Approved: adopttest.ApproveAll},
		Agent: adopttest.ScriptedAgent(t, func(request string) any { return replyAsAgent(postfix, mirrorError, request) }),
	}
	host, err := Observe(t.Context(), config)
	adopttest.Must(t, err)
	return &Relay{
		Host:    host,
		config:  config,
		postfix: postfix.Run,
		master:  rollout.Master{ConfigDir: postfix.Dir, QueueDir: postfix.Dir},
		disk:    rollout.NewDisk(host.Files),
	}
}

// replyAsAgent plays an agent that reports the mirror as soon as its settings have it.
func replyAsAgent(postfix *adopttest.Postfix, mirrorError, request string) any {
	switch dir := postfix.Dir; {
	case request == "GET configuration":
		return api.AgentConfiguration{DataDir: dir, File: dir + "/postraft.cf", AdoptFile: dir + "/" + agentSettingsFile}
	case request == "GET status" && strings.Contains(textIn(postfix, agentSettingsFile), mirrorOf(postfix)):
		var status api.Status
		status.Tables = []fsm.TableInfo{{Name: "peers", Type: dict.TypeHash}}
		status.Mirrors = []api.MirrorState{{Table: "peers", Target: mirrorOf(postfix), Current: true, Error: mirrorError}}
		status.Mirrors[0].FailedAt = time.Now().Add(time.Hour) // The failure is not one from before the migration.
		return status
	default:
		return struct{}{}
	}
}

func optionsFor(postfix *adopttest.Postfix) plan.Options {
	return plan.Options{Apply: true, MirrorDir: postfix.Dir + "/mirrors"}
}

func mirrorOf(postfix *adopttest.Postfix) string {
	return "hash:" + postfix.Dir + "/mirrors/peers"
}

// textIn returns the text of a file of the instance, or "" if there is none.
func textIn(postfix *adopttest.Postfix, name string) string {
	text, _ := os.ReadFile(filepath.Join(postfix.Dir, name))
	return string(text)
}

func wantLine(t *testing.T, text, line string) {
	t.Helper()
	if !slices.Contains(strings.Split(text, "\n"), line) {
		t.Errorf("there is no line %q in:\n%s", line, text)
	}
}
