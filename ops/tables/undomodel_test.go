package tables_test

// This file tests the undo of a restore against a model: a few maps that record which values were written after the restore.
//
// For example, a restore changes the alias info from ann to bob. If nothing writes info afterwards, the model expects ann after the undo.
// If somebody puts eve, the model expects eve, and expects the undo to report info as "kept".
//
// The model is told which command was run, whereas the undo must infer the command from the history. They share no code.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster/clustererr"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestUndoRestore_Model ensures that the undo of a restore keeps each value that a later change has written, reverts all others, and
// reports exactly what it has kept.
func TestUndoRestore_Model(t *testing.T) {
	const seeds = 100
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { runUndoScenario(t, seed) })
		})
	}
}

// runUndoScenario saves a backup, restores it and undoes the restore, with random changes before each step.
func runUndoScenario(t *testing.T, seed uint64) {
	const (
		changesBeforeBackup  = 12
		changesBeforeRestore = 20
		maxChangesBeforeUndo = 30
	)
	s := newModelSite(t, seed)
	s.createTables()
	s.makeChanges(changesBeforeBackup)
	s.saveBackup()
	s.makeChanges(changesBeforeRestore)
	restoreIndex := s.restoreBackup()
	s.makeChanges(1 + s.random.IntN(maxChangesBeforeUndo))
	s.undoAndCheck(restoreIndex)
	if t.Failed() {
		t.Log("the commands were:\n" + strings.Join(s.commands, "\n"))
	}
}

// undoAndCheck undoes the restore, and compares every table with the model.
func (s *modelSite) undoAndCheck(restoreIndex uint64) {
	beforeUndo := s.readTables()
	undo := &tables.UndoChange{Index: restoreIndex, Guard: allowAll(), KeepModified: true}
	result, err := attempt(s.t.Context(), s.Node, undo)
	if errors.Is(err, clustererr.ErrRefused) && !s.hasRestoredAnything() {
		return // There is nothing to undo.
	}
	if err != nil {
		s.t.Errorf("the undo fails: %v", err)
		return
	}
	afterUndo := s.readTables()
	report := result.Undone
	for _, name := range slices.Sorted(maps.Keys(modelTypes)) {
		s.checkTable(name, undoResult{
			current:      beforeUndo[name],
			got:          afterUndo[name],
			keptKeys:     report.KeptKeys[name],
			revertedKeys: report.RevertedModifiedKeys[name],
			isKept:       slices.ContainsFunc(report.KeptTables, func(kept tables.KeptTable) bool { return kept.Table == name }),
			isSkipped:    slices.Contains(report.Skipped, name),
		})
	}
}

// hasRestoredAnything reports whether the restore has changed at least one table.
func (s *modelSite) hasRestoredAnything() bool {
	for _, table := range s.model {
		if !sameTable(table.before, table.after, time.Now()) {
			return true
		}
	}
	return false
}

// checkTable fails the test for each way in which the undo of one table differs from the model.
func (s *modelSite) checkTable(name string, result undoResult) {
	var problems []string
	if result.isKept {
		problems = result.checkKeptUnchanged(time.Now())
	}
	// The model knows tables by name, so it cannot judge a table that was renamed to the previous name of another.
	// TestUndoRestore_Renamed covers the reuse of names.
	tableType := modelTypes[name]
	if !s.hasReusedName[tableType] {
		problems = append(problems, s.model[name].check(name, result, time.Now())...)
		problems = append(problems, s.model[name].checkNothingIsSilent(result, time.Now())...)
	}
	for _, problem := range problems {
		s.t.Errorf("table %s: %s", name, problem)
	}
}
