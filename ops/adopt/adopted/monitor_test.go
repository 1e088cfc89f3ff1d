package adopted

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/board"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/lagfilter"
)

// Each test starts with a relay on which the raft table "virtual" has replaced the file DIR/virtual, and which the monitor has seen in
// that state. The test then changes some files. DIR stands for the configuration directory, and the record is the file in it that
// describes the migration. A problem makes "postraft check" fail, and a remark does not.
//
// When a test ends, newMonitoredRelay also ensures that the warnings are stable, and that the monitor has saved its state.

// TestMonitor runs the tests of this file on one node, because starting a node takes as long as a case.
func TestMonitor(t *testing.T) {
	posts := newBoard(t)
	t.Run("lost migration", func(t *testing.T) { testLostMigration(t, posts) })
	t.Run("appended original", func(t *testing.T) { testAppendedOriginal(t, posts) })
	t.Run("deliberate change", func(t *testing.T) { testDeliberateChange(t, posts) })
	t.Run("published file", func(t *testing.T) { testPublishedFile(t, posts) })
}

// testPublishedFile ensures that Postfix may read a published file, and that a program may edit it, as long as the agent watches it.
func testPublishedFile(t *testing.T, posts *board.Board) {
	r := newMonitoredRelay(t, posts)
	r.watched = []string{"virtual"}
	r.writeRecord(migration.Record{State: migration.Migrated, WatchedFiles: map[string]string{"virtual": "texthash:" + filepath.Join(r.dir, "virtual")}})
	r.write("main.cf", originalMainCF)
	r.write("virtual", "b 2\nc 3\n")
	r.check()
	r.wantNextCheck(reported{})
	warnings := r.IgnoredChangeWarnings([]string{"virtual", "other"})
	if _, isPublished := r.PublishedFile("virtual"); !isPublished || len(warnings) != 1 || !strings.HasPrefix(warnings[0].Text, "n1 will not see") {
		t.Errorf("the warnings for a change are %+v", warnings)
	}

	r.watched = nil
	r.check()
	r.wantNextCheck(reported{problems: []string{"on n1, the Postfix in DIR is no longer as it was migrated: " +
		"the agent does not watch texthash:DIR/virtual, so the other relays miss its changes in table virtual"}})
	if advice := r.Warnings()[0].Advice; !strings.Contains(advice, "postraft adopt --apply --keep --watch virtual ") {
		t.Errorf("the advice does not name the command that publishes the file again: %s", advice)
	}

	r.write("renamed", "b 2\n")
	r.write("main.cf", strings.ReplaceAll(originalMainCF, "/virtual", "/renamed"))
	r.wantNextCheck(reported{problems: []string{"on n1, the Postfix in DIR no longer reads the watched file of table virtual: " +
		"virtual_alias_maps has texthash:DIR/renamed, whose entries do not reach that table, so n2 misses them"}})
}

// testLostMigration ensures that each way of losing a migration gives one problem. Only the second check reports it, because a
// single check may fall between the edits of two files.
func testLostMigration(t *testing.T, posts *board.Board) {
	const (
		summary    = "on n1, the Postfix in DIR is no longer as it was migrated: "
		namesFile  = "virtual_alias_maps in main.cf names texthash:DIR/virtual again, so Postfix misses the changes of table virtual"
		noFrontEnd = "master.cf has lost the front end for proxymap, so mail that needs a raft table is deferred"
	)
	for name, test := range map[string]struct {
		change      func(r *monitoredRelay)
		wantProblem string
		wantImpact  api.Impact
	}{
		"main.cf is restored": {
			change:      func(r *monitoredRelay) { r.write("main.cf", originalMainCF) },
			wantProblem: summary + namesFile,
			wantImpact:  api.ImpactRejected,
		},
		"master.cf is restored and the record names this agent": {
			change: func(r *monitoredRelay) {
				r.write("master.cf", originalMasterCF)
				r.writeRecord(migration.Record{State: migration.Migrated, Agent: migration.AgentPaths{RunDir: r.config.RunDir}})
			},
			wantProblem: summary + noFrontEnd,
			wantImpact:  api.ImpactDeferred,
		},
		// The record has no state, so only the monitor's memory says that this relay should be migrated.
		"both are restored and the record has no state": {
			change: func(r *monitoredRelay) {
				r.write("main.cf", originalMainCF)
				r.write("master.cf", originalMasterCF)
				r.writeRecord(migration.Record{State: migration.Unknown, Replacements: []migration.Replacement{replacedVirtual}})
			},
			wantProblem: summary + noFrontEnd + "; " + namesFile,
			wantImpact:  api.ImpactDeferred,
		},
		"the record is deleted": {
			change:      func(r *monitoredRelay) { r.remove(migration.RecordFile) },
			wantProblem: summary + "postraft.adopted was deleted, so Postfix may be reading outdated files",
			wantImpact:  api.ImpactUnknown,
		},
		"main.cf names a filter of the migration that is missing": {
			change: func(r *monitoredRelay) {
				filter := "regexp:" + filepath.Join(r.dir, lagfilter.FileName)
				r.write("main.cf", migratedMainCF+"header_checks = "+filter+"\n")
				r.writeRecord(migration.Record{
					State:        migration.Migrated,
					Replacements: []migration.Replacement{replacedVirtual},
					Assignments:  []migration.Assignment{{Parameter: "header_checks", Value: filter}},
				})
			},
			wantProblem: summary + "postraft-lag.regexp was deleted, so mail for a new recipient bounces while its mirror lags",
			wantImpact:  api.ImpactRejected,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMonitoredRelay(t, posts)
			test.change(r)
			r.wantNextCheck(reported{})
			r.wantNextCheck(reported{problems: []string{test.wantProblem}})
			for _, warning := range r.Warnings() {
				if warning.Impact != test.wantImpact {
					t.Errorf("the impact is %q, want %q", warning.Impact, test.wantImpact)
				}
			}
			unused := r.IgnoredChangeWarnings([]string{"virtual", "other"})
			if wantsOne := strings.Contains(test.wantProblem, namesFile); len(unused) > 1 || (len(unused) == 1) != wantsOne {
				t.Errorf("a change gets the warnings %v", unused)
			}
		})
	}
}

// testAppendedOriginal ensures that a file beside its raft table is a problem, whose repair keeps what a script has written to the file.
func testAppendedOriginal(t *testing.T, posts *board.Board) {
	r := newMonitoredRelay(t, posts)
	r.write("main.cf", strings.Replace(migratedMainCF, "proxy:raft:virtual", "proxy:raft:virtual texthash:"+filepath.Join(r.dir, "virtual"), 1))
	r.wantNextCheck(reported{})
	r.wantNextCheck(reported{problems: []string{"on n1, the Postfix in DIR is no longer as it was migrated: virtual_alias_maps in main.cf " +
		"names texthash:DIR/virtual again, beside table virtual, so entries that are deleted from the table keep working"}})
	if advice := r.Warnings()[0].Advice; !strings.Contains(advice, "--repair") || strings.Contains(advice, "--keep") {
		t.Errorf("the advice would drop the edits of the file: %s", advice)
	}
	if warnings := r.IgnoredChangeWarnings([]string{"virtual"}); len(warnings) > 0 {
		t.Errorf("a change of the table is said to have no effect: %v", warnings)
	}
}

// testDeliberateChange ensures that a change which the record explains is no problem, even in a second check. A relay that reads
// a file where its peer uses a raft table gets a remark, unless it has left this agent altogether.
func testDeliberateChange(t *testing.T, posts *board.Board) {
	const differsFromPeer = "on n1, the Postfix in DIR still reads files that other relays have migrated: " +
		"virtual_alias_maps has texthash:DIR/virtual, where n2 uses the raft table virtual"
	for name, test := range map[string]struct {
		change      func(r *monitoredRelay)
		wantRemarks []string
	}{
		"nothing changes": {
			change: func(*monitoredRelay) {},
		},
		"another agent has taken over": {
			change: func(r *monitoredRelay) {
				r.write("main.cf", originalMainCF)
				r.writeRecord(migration.Record{State: migration.Migrated, Replacements: []migration.Replacement{replacedVirtual}, Agent: migration.AgentPaths{RunDir: r.t.TempDir()}})
			},
		},
		"the migration is undone and the file is edited": {
			change: func(r *monitoredRelay) {
				r.write("main.cf", originalMainCF)
				r.write("virtual", originalEntries+"added 2\n")
				r.writeRecord(migration.Record{State: migration.Reverted})
			},
		},
		"one replacement is undone and the file is edited": {
			change: func(r *monitoredRelay) {
				undone := replacedVirtual
				undone.IsUndone = true
				r.write("main.cf", originalMainCF)
				r.write("virtual", originalEntries+"added 2\n")
				r.writeRecord(migration.Record{State: migration.Migrated, Replacements: []migration.Replacement{undone}})
			},
			wantRemarks: []string{differsFromPeer},
		},
		"an empty record says that nothing was migrated": {
			change: func(r *monitoredRelay) {
				r.write("main.cf", originalMainCF)
				r.writeRecord(migration.Record{})
			},
			wantRemarks: []string{differsFromPeer},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMonitoredRelay(t, posts)
			test.change(r)
			r.wantNextCheck(reported{remarks: test.wantRemarks})
			r.wantNextCheck(reported{remarks: test.wantRemarks})
		})
	}
}
