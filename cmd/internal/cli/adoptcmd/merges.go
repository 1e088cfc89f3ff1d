package adoptcmd

// A repair can merge a held version of an original file, and --watch can let a file overwrite its raft table. Either changes all relays, and
// may happen in an unattended run. So its keys and its undo are printed in every form of output, and also if the run fails afterwards.

import (
	"fmt"
	"strings"

	"postraft/ops/adopt"
	"postraft/ops/api"
)

// A merge is one change that a run has made to a raft table.
type merge struct {
	File  string `json:"file"`
	Table string `json:"table"`
	Index uint64 `json:"index"` // of the change in the Raft log; merges that were committed together share it
	Undo  string `json:"undo"`  // the command that reverts the change

	api.KeyChanges
	keyLines []string // the same for people
}

func (m merge) headline() string {
	return fmt.Sprintf("Merged %s into %s. To undo: %s", m.File, m.Table, m.Undo)
}

// migrationQuestion returns the question that asks for consent to the steps. A migration affects one relay, but a merge affects all.
func migrationQuestion(m *migration) string {
	steps := m.steps
	if len(steps.FileEdits) == 0 && m.isUpdate() {
		return "Update the configuration of this relay now?"
	}
	if len(steps.FileEdits) == 0 {
		return "Migrate this relay now?"
	}
	question := "Merge these edits for all relays"
	if steps.ChangesConfiguration() || len(m.Shared()) > 0 {
		question += ", and change the configuration of this relay"
	}
	return question + "?"
}

// reportMerge prints a merge at once, unless the output is JSON, which lists the merges at the end.
func (c *adoptCommand) reportMerge(merged adopt.Merge) {
	done := merge{
		File:       merged.Path,
		Table:      merged.Table,
		Index:      merged.Index,
		Undo:       c.UndoByIndex(merged.Index).String(),
		KeyChanges: merged.KeyChanges,
		keyLines:   merged.KeyLines,
	}
	c.merges = append(c.merges, done)
	if !c.JSON {
		c.Printf("%s", done.headline())
		c.printLines(done.keyLines)
	}
}

// warnOfUnprintedMerges reports the merges of a failed run, whose JSON result is never printed.
func (c *adoptCommand) warnOfUnprintedMerges() {
	if !c.JSON {
		return
	}
	for _, done := range c.merges {
		c.Warnf("%s", done.headline())
		for _, line := range done.keyLines {
			c.Warnf("%s: %s", done.Table, strings.TrimSpace(line))
		}
	}
}
